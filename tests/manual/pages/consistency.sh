# A table that is old enough to be read as of a second ago.
export NODEDB_URL=postgresql://nodedb@127.0.0.1:6432/nodedb
psql "$NODEDB_URL" -c 'CREATE TABLE account (id int PRIMARY KEY)' || return
until psql "$NODEDB_URL" -c "SELECT * FROM account AS OF SYSTEM TIME '-1s'"; do sleep 0.2; done
