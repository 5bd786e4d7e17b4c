# slow
. "$REPOSITORY/tests/manual/pages/readme.sh"
