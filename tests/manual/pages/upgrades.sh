# slow
# needs: git
# Three nodes of the released commit, each by `nodedb start`, with a row.
. "$REPOSITORY/tests/manual/three_nodes.sh"

mkdir -p old/bin
git -C "$REPOSITORY" archive 8d9495ce nodedb sql cluster | tar -x -C old || return
printf '#!/bin/sh\nPYTHONPATH=%s/old exec %s -m nodedb "$@"\n' "$PWD" "$PYTHON" >old/bin/nodedb
chmod +x old/bin/nodedb
# This writes the bytecode once, instead of in three nodes at the same time.
PYTHONPATH=$PWD/old "$PYTHON" -c 'import nodedb.server.node.node' || return
NEW_PATH=$PATH OLD_PATH=$PWD/old/bin:$PATH
export NODEDB_URL=postgresql://nodedb@127.0.0.1:6432/nodedb

upgrade_each_node() {
    PATH=$NEW_PATH
    for n in 2 1 0; do
        stop_node $n && start_node $n && await_node $n || return
    done
}

start_old_node() {
    [ "$(psql -At "$NODEDB_URL" -c 'TABLE kept')" = 7 ] || return
    PATH=$OLD_PATH
    for n in 0 1 2; do stop_node $n; done
    ! nodedb start --store n0 --insecure 2>refusal && grep 'has format' refusal || return
    rm -r n0 n1 n2
    start_three_nodes
}

PATH=$OLD_PATH
start_three_nodes && psql "$NODEDB_URL" -c 'CREATE TABLE kept AS SELECT 7 AS n'
