# For preludes: nodes n0, n1, ... of one cluster, at SQL port 6432 + n, HTTP 6480 + n, RPC 9400 + n.

# The arguments are the node's number, and its flags in place of --insecure.
start_node() {
    local n=$1; shift
    nodedb start --store "n$n" "${@:---insecure}" \
        --join "127.0.0.1:$RPC,127.0.0.1:$((RPC + 1)),127.0.0.1:$((RPC + 2))" \
        --sql-addr "127.0.0.1:$((SQL + n))" --http-addr "127.0.0.1:$((HTTP + n))" \
        --rpc-addr "127.0.0.1:$((RPC + n))" >>"n$n.log" 2>&1 &
    PIDS[n]=$!
}

await_node() {
    until nodedb node ready --wait --timeout 10 --url "http://127.0.0.1:$((HTTP + $1))"; do
        kill -0 "${PIDS[$1]}" || { cat "n$1.log"; return 1; }
    done
}

stop_node() {
    kill "${PIDS[$1]}" && wait "${PIDS[$1]}"
}

start_three_nodes() {
    for n in 0 1 2; do start_node "$n" "$@"; done
    await_node 0 && await_node 1 && await_node 2 && await_voters 3
}

await_voters() {
    local voters="SELECT min(members) >= $1 AND sum(learners) = 0 FROM [SHOW RAFT GROUPS]"
    until [ "$(psql -At "postgresql://nodedb@127.0.0.1:$SQL/nodedb" -c "$voters")" = t ]; do
        sleep 0.2
    done
}

SQL=$MANUAL_SQL_PORT HTTP=$MANUAL_HTTP_PORT RPC=${NODEDB_RPC_ADDR##*:}
