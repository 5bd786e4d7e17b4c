start_again() {
    wait
    nodedb start --store data --insecure &
    until nodedb node ready --local; do sleep 0.1; done
}
