# Three nodes: `docker compose up --build`. Nothing has to be made first. Then
#   docker compose exec node1 sh -c 'PGPASSWORD=$(cat /certs/superuser-password) nodedb sql'
# or any PostgreSQL client on port 6432, 6433 or 6434, as nodedb with the password that
#   docker compose exec node1 cat /certs/superuser-password
# prints. Other ports: SQL_PORT_1 to _5 and HTTP_PORT_1 to _5, in the environment or in .env.
# New certificates, which the nodes take over as they run: docker compose run --rm -e RENEW=yes certs
# Without a registry: make the images by deploy/make-base-image, then set
#   BASE_IMAGE=nodedb-base BUILD_IMAGE=nodedb-base-build
# Growing to five nodes, shrinking, and replacing a node: docs/tasks/install.md

# Variables rather than flags, so that `nodedb doctor` in a container sees them too.
x-settings: &settings
  NODEDB_CONTAINER: compose
  NODEDB_JOIN: node1:9400,node2:9400,node3:9400
  # The first node writes it. From then on, nodes that have lost their stores create no new cluster.
  NODEDB_CLUSTER_ID_FILE: /identity/cluster-id
  NODEDB_IDLE_WHEN_DECOMMISSIONED: "true"
  NODEDB_CERTS_DIR: /certs
  NODEDB_CLUSTER_SECRET_FILE: /certs/cluster-secret
  NODEDB_SUPERUSER_PASSWORD_FILE: /certs/superuser-password
  NODEDB_REPLICATION_FACTOR: "3"

x-node: &node
  image: nodedb
  depends_on:
    certs:
      condition: service_completed_successfully
  healthcheck:
    test: ["CMD", "nodedb-health-check"]
    interval: 5s
    timeout: 5s
    retries: 3
    start_period: 60s
  # Longer than the drain's waits together, so that open transactions may end.
  stop_grace_period: 60s
  # Also after a reboot. A decommissioned node is restarted once, and then idles.
  restart: unless-stopped
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  # Makes certificates, the cluster's secret and the first password, once, and ends.
  certs:
    image: nodedb
    build:
      context: .
      dockerfile: deploy/Dockerfile
      args:
        BASE_IMAGE: ${BASE_IMAGE:-python:3.14-slim}
        BUILD_IMAGE: ${BUILD_IMAGE:-python:3.14}
    # Hands each node its own files, and nothing of the others'.
    user: "0:0"
    network_mode: none
    entrypoint: ["nodedb-make-secrets"]
    command: ["/authority", "/certs/node1", "/certs/node2", "/certs/node3", "/certs/node4", "/certs/node5"]
    environment:
      OWNER: "10001:10001"
    healthcheck:
      disable: true
    volumes:
      - authority:/authority
      - certs1:/certs/node1
      - certs2:/certs/node2
      - certs3:/certs/node3
      - certs4:/certs/node4
      - certs5:/certs/node5

  node1:
    <<: *node
    environment:
      <<: *settings
      NODEDB_NODE_ID: ${NODE_ID_1:-1}
      NODEDB_ADVERTISE_SQL: node1:6432
      NODEDB_ADVERTISE_HTTP: node1:6480
      NODEDB_ADVERTISE_RPC: node1:9400
    ports:
      - "127.0.0.1:${SQL_PORT_1:-6432}:6432"
      - "127.0.0.1:${HTTP_PORT_1:-6480}:6480"
    volumes: ["certs1:/certs:ro", "data1:/var/lib/nodedb", "identity:/identity"]

  node2:
    <<: *node
    environment:
      <<: *settings
      NODEDB_NODE_ID: ${NODE_ID_2:-2}
      NODEDB_ADVERTISE_SQL: node2:6432
      NODEDB_ADVERTISE_HTTP: node2:6480
      NODEDB_ADVERTISE_RPC: node2:9400
    ports:
      - "127.0.0.1:${SQL_PORT_2:-6433}:6432"
      - "127.0.0.1:${HTTP_PORT_2:-6481}:6480"
    volumes: ["certs2:/certs:ro", "data2:/var/lib/nodedb", "identity:/identity"]

  node3:
    <<: *node
    environment:
      <<: *settings
      NODEDB_NODE_ID: ${NODE_ID_3:-3}
      NODEDB_ADVERTISE_SQL: node3:6432
      NODEDB_ADVERTISE_HTTP: node3:6480
      NODEDB_ADVERTISE_RPC: node3:9400
    ports:
      - "127.0.0.1:${SQL_PORT_3:-6434}:6432"
      - "127.0.0.1:${HTTP_PORT_3:-6482}:6480"
    volumes: ["certs3:/certs:ro", "data3:/var/lib/nodedb", "identity:/identity"]

  # These two start only when they are named, or with --profile five.
  node4:
    <<: *node
    profiles: [five]
    environment:
      <<: *settings
      NODEDB_NODE_ID: ${NODE_ID_4:-4}
      NODEDB_ADVERTISE_SQL: node4:6432
      NODEDB_ADVERTISE_HTTP: node4:6480
      NODEDB_ADVERTISE_RPC: node4:9400
    ports:
      - "127.0.0.1:${SQL_PORT_4:-6435}:6432"
      - "127.0.0.1:${HTTP_PORT_4:-6483}:6480"
    volumes: ["certs4:/certs:ro", "data4:/var/lib/nodedb", "identity:/identity"]

  node5:
    <<: *node
    profiles: [five]
    environment:
      <<: *settings
      NODEDB_NODE_ID: ${NODE_ID_5:-5}
      NODEDB_ADVERTISE_SQL: node5:6432
      NODEDB_ADVERTISE_HTTP: node5:6480
      NODEDB_ADVERTISE_RPC: node5:9400
    ports:
      - "127.0.0.1:${SQL_PORT_5:-6436}:6432"
      - "127.0.0.1:${HTTP_PORT_5:-6484}:6480"
    volumes: ["certs5:/certs:ro", "data5:/var/lib/nodedb", "identity:/identity"]

volumes:
  authority:
  identity:
  certs1:
  certs2:
  certs3:
  certs4:
  certs5:
  data1:
  data2:
  data3:
  data4:
  data5:
