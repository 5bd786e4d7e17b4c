# slow
# needs: sqlite3 mariadb-install-db pg_dump
# A dump of MariaDB, a file of SQLite, and later a server each of PostgreSQL and MariaDB.
gzip <"$REPOSITORY/tests/moving/shop.mariadb-dump.sql" >shop.sql.gz
sqlite3 library.db <"$REPOSITORY/tests/moving/library.sqlite.sql"

start_sources() {
    PYTHONPATH="$REPOSITORY" "$PYTHON" -m tests.moving.manual_sources 5432 3306 >sources.log 2>&1 &
    until grep -q '^ready\|^Traceback' sources.log; do sleep 0.1; done
    grep -q '^ready' sources.log
}
