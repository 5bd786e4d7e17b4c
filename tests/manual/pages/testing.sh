# slow

enter_clone() {
    . "$REPOSITORY/tests/manual/pages/readme.sh" && enter_clone
}
