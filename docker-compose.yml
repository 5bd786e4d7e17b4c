# Three nodes: `docker compose up --build`. Nothing has to be made first. Then
#   docker compose exec node1 sh -c 'PGPASSWORD=$(cat /certs/superuser-password) nodedb sql'
# or any PostgreSQL client on port 6432, 6433 or 6434, as nodedb with the password that
#   docker compose exec node1 cat /certs/superuser-password
# prints. Other ports: SQL_PORT_1 to _3 and HTTP_PORT_1 to _3, in the environment or in .env.
# New certificates, which the nodes take over as they run: docker compose run --rm -e RENEW=yes certs
# Without a registry: make the images by deploy/make-base-image, then set
#   BASE_IMAGE=nodedb-base BUILD_IMAGE=nodedb-base-build
x-node: &node
  image: nodedb
  command:
    - --join=node1:9400,node2:9400,node3:9400
    - --certs-dir=/certs
    - --cluster-secret-file=/certs/cluster-secret
    - --superuser-password-file=/certs/superuser-password
    - --replication-factor=3
  depends_on:
    certs:
      condition: service_completed_successfully
  healthcheck:
    test: ["CMD", "nodedb", "node", "ready", "--local"]
    interval: 5s
    timeout: 5s
    retries: 3
    start_period: 60s
  # Longer than the drain's waits together, so that open transactions may end.
  stop_grace_period: 60s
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
    command: ["/authority", "/certs/node1", "/certs/node2", "/certs/node3"]
    environment:
      OWNER: "10001:10001"
    healthcheck:
      disable: true
    volumes:
      - authority:/authority
      - certs1:/certs/node1
      - certs2:/certs/node2
      - certs3:/certs/node3

  node1:
    <<: *node
    environment:
      NODEDB_ADVERTISE_SQL: node1:6432
      NODEDB_ADVERTISE_HTTP: node1:6480
      NODEDB_ADVERTISE_RPC: node1:9400
    ports:
      - "127.0.0.1:${SQL_PORT_1:-6432}:6432"
      - "127.0.0.1:${HTTP_PORT_1:-6480}:6480"
    volumes: ["certs1:/certs:ro", "data1:/var/lib/nodedb"]

  node2:
    <<: *node
    environment:
      NODEDB_ADVERTISE_SQL: node2:6432
      NODEDB_ADVERTISE_HTTP: node2:6480
      NODEDB_ADVERTISE_RPC: node2:9400
    ports:
      - "127.0.0.1:${SQL_PORT_2:-6433}:6432"
      - "127.0.0.1:${HTTP_PORT_2:-6481}:6480"
    volumes: ["certs2:/certs:ro", "data2:/var/lib/nodedb"]

  node3:
    <<: *node
    environment:
      NODEDB_ADVERTISE_SQL: node3:6432
      NODEDB_ADVERTISE_HTTP: node3:6480
      NODEDB_ADVERTISE_RPC: node3:9400
    ports:
      - "127.0.0.1:${SQL_PORT_3:-6434}:6432"
      - "127.0.0.1:${HTTP_PORT_3:-6482}:6480"
    volumes: ["certs3:/certs:ro", "data3:/var/lib/nodedb"]

volumes:
  authority:
  certs1:
  certs2:
  certs3:
  data1:
  data2:
  data3:
