# An image of dmq, built from the sources:
#
#   docker build --file packaging/Dockerfile --tag dmq .
#   docker run --publish 127.0.0.1:9092:9092 --volume dmq:/var/lib/dmq \
#       --env DMQ_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:9092 dmq
#
# With `--build-context archive=.build/packages` it takes the archive of tools/package instead of compiling.
ARG BASE=debian:bookworm-slim

FROM swift:6.3-bookworm AS build
WORKDIR /source
COPY tools/install tools/
RUN tools/install
COPY . .
RUN tools/package --output /packages

FROM scratch AS archive
COPY --from=build /packages/dmq-*-linux-*.tar.gz /

FROM $BASE
# Health checks and init containers call these programs.
RUN apt-get update -qq \
    && apt-get install -qq -y --no-install-recommends ca-certificates curl netcat-openbsd net-tools procps wget \
    && rm -rf /var/lib/apt/lists/*
RUN --mount=type=bind,from=archive,target=/archive mkdir /opt/dmq \
    && tar --extract --file /archive/dmq-*-linux-*.tar.gz --directory /opt/dmq --strip-components=1 \
    && ln -s /opt/dmq/bin/* /usr/local/bin/
RUN --mount=type=bind,source=packaging/image,target=/image bash /image/set-up
# A number, so that Kubernetes can see that it is not root.
USER 10092
WORKDIR /var/lib/dmq
VOLUME /var/lib/dmq
EXPOSE 9092
# The node writes the URL of a listener there. /dev/shm is writable also with a read-only root.
ENV DMQ_URL_FILE=/dev/shm/dmq-url
# The node looks for volumes and files at the paths of Kafka's images.
ENV DMQ_IN_IMAGE=true
# After a crash, recovery of large logs takes up to 10 minutes. The certificate is not for 127.0.0.1.
HEALTHCHECK --interval=5s --timeout=5s --start-period=10m \
    CMD curl --fail --silent --show-error --insecure --noproxy '*' "$(cat "$DMQ_URL_FILE")/health/ready"
# Docker sends SIGTERM, after which the broker closes its logs.
ENTRYPOINT ["dmq-entry-point"]
CMD ["server", "--default-data-dir", "/var/lib/dmq"]
