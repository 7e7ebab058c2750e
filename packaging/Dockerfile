# An image of dmq, built from the sources:
#
#   docker build --file packaging/Dockerfile --tag dmq .
#   docker run --publish 9092:9092 --volume dmq:/var/lib/dmq --env DMQ_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092 dmq
#
# With `--build-context archive=.build/packages` it takes the archive of tools/package instead of compiling.
FROM swift:6.3-bookworm AS build
WORKDIR /source
COPY tools/install tools/
RUN tools/install
COPY . .
RUN tools/package --output /packages

FROM scratch AS archive
COPY --from=build /packages/dmq-*-linux-*.tar.gz /

FROM debian:bookworm-slim
RUN apt-get update -qq && apt-get install -qq -y --no-install-recommends ca-certificates curl \
    && rm -rf /var/lib/apt/lists/*
RUN --mount=from=archive,target=/archive mkdir /opt/dmq \
    && tar --extract --file /archive/dmq-*-linux-*.tar.gz --directory /opt/dmq --strip-components=1 \
    && ln -s /opt/dmq/bin/* /usr/local/bin/
# A new volume gets the owner of its mount point. Files made for Kafka's images use the last two.
RUN useradd --uid 10092 --user-group --home-dir /var/lib/dmq --create-home dmq \
    && install -d -o dmq -g dmq /var/lib/kafka/data /bitnami/kafka
# A number, so that Kubernetes can see that it is not root.
USER 10092
WORKDIR /var/lib/dmq
VOLUME /var/lib/dmq
EXPOSE 9092
# The node writes the URL of a listener there. /dev/shm is writable also with a read-only root.
ENV DMQ_URL_FILE=/dev/shm/dmq-url
# After a crash, recovery of large logs takes up to 10 minutes. The certificate is not for 127.0.0.1.
HEALTHCHECK --interval=5s --timeout=5s --start-period=10m \
    CMD curl --fail --silent --show-error --insecure --noproxy '*' "$(cat "$DMQ_URL_FILE")/health/ready"
# Docker sends SIGTERM, after which the broker closes its logs.
ENTRYPOINT ["dmq"]
CMD ["server", "--default-data-dir", "/var/lib/dmq"]
