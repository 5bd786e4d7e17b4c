# slow
# needs: haproxy pgbouncer pgbench
# Three nodes with passwords, each by `nodedb start`.
. "$REPOSITORY/tests/manual/three_nodes.sh"

# It refuses to run as root.
pgbouncer() {
    if [ "$(id -u)" = 0 ]; then set -- -u nobody "$@"; fi
    exec pgbouncer "$@"
}

nodedb cert create-ca && nodedb cert create-node 127.0.0.1 || return
nodedb cert create-secret secret && nodedb cert create-secret password || return
export PGPASSWORD=$(cat password)
start_three_nodes --certs-dir certs --cluster-secret-file secret \
    --superuser-password-file password --drain-unready-seconds 3
