# A node in a container. Build from the repository's root:
#   docker build -f deploy/Dockerfile -t nodedb .
#   docker run -p 6432:6432 -v nodedb:/var/lib/nodedb nodedb
# Without a registry: make the base images by deploy/make-base-image, then add
#   --build-arg BUILD_IMAGE=nodedb-base-build --build-arg BASE_IMAGE=nodedb-base
# Not built by CI.
ARG BASE_IMAGE=python:3.14-slim
# The same with a C compiler. With a build image that has none the node runs uncompiled.
ARG BUILD_IMAGE=python:3.14

FROM ${BUILD_IMAGE} AS build
WORKDIR /source
# .dockerignore admits the source, and the few files of .git that name the commit.
COPY . .
# A build image may bring the wheels of what the node depends on; then no package index is asked.
RUN python3 -m venv /opt/nodedb \
    && if [ -d /wheels ]; then set -- --no-index --find-links /wheels; fi \
    && /opt/nodedb/bin/pip install --no-cache-dir --disable-pip-version-check "$@" ".[gis]" \
    && /opt/nodedb/bin/pip uninstall --yes --quiet setuptools pip \
    && rm -rf /opt/nodedb/lib/python*/site-packages/setuptools*

FROM ${BASE_IMAGE}
LABEL org.opencontainers.image.version=0.7.0
RUN useradd --system --uid 10001 --user-group --home-dir /var/lib/nodedb --create-home nodedb \
    && mkdir /certs /identity && chown nodedb:nodedb /certs /identity
COPY --from=build /opt/nodedb /opt/nodedb
COPY deploy/make-secrets /opt/nodedb/bin/nodedb-make-secrets
COPY deploy/health-check /opt/nodedb/bin/nodedb-health-check
COPY deploy/kubernetes/pin-identity /opt/nodedb/bin/nodedb-pin-identity
ENV PATH=/opt/nodedb/bin:/usr/local/bin:/usr/bin:/bin \
    PYTHONUNBUFFERED=1 \
    NODEDB_CONTAINER=docker \
    NODEDB_STORE=/var/lib/nodedb/data \
    NODEDB_SQL_ADDR=0.0.0.0:6432 \
    NODEDB_HTTP_ADDR=0.0.0.0:6480 \
    NODEDB_RPC_ADDR=0.0.0.0:9400 \
    NODEDB_ADVERTISE_SQL=127.0.0.1:6432 \
    NODEDB_ADVERTISE_HTTP=127.0.0.1:6480 \
    NODEDB_ADVERTISE_RPC=127.0.0.1:9400
USER 10001:10001
VOLUME /var/lib/nodedb
EXPOSE 6432 6480 9400/tcp 9400/udp
# exec form: the node is process 1 and gets SIGTERM itself, so that stopping drains.
STOPSIGNAL SIGTERM
ENTRYPOINT ["nodedb", "start"]
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s CMD ["nodedb-health-check"]
