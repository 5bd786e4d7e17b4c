# slow

lose_node_4() {
    kill -9 %?n4
}
