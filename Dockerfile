# An image with a sample node, the command troupe, and rclone for an archive in a bucket. Beside them,
# it has only their shared libraries, the time zones for reminders, and the authorities for HTTPS.
#
#   docker build --tag troupe-hello .
#   docker build --tag troupe-bank --build-arg SAMPLE=bank .
#
# It needs Docker with BuildKit, which is the default since version 23, or Podman. The first build
# compiles troupe. Later ones keep the installed packages, and compile only what has changed.
#
# The node runs as PID 1 and as user 65532, and writes only to /data.
ARG BASE=debian:12-slim

FROM ${BASE} AS compiled
COPY dev /troupe/dev
RUN /troupe/dev setup && apt-get update && apt-get install --yes --no-install-recommends rclone
COPY . /troupe
ARG SAMPLE=hello
RUN --mount=type=cache,target=/root/.cache/ccache cd /troupe && \
    ./dev build release troupe-${SAMPLE} troupe-static && \
    deploy/image_context.sh /out build/release/bin/troupe-${SAMPLE} build/release/static/troupe && \
    deploy/notices.sh build/release/bin/troupe-${SAMPLE} >/out/root/NOTICES && rm -rf build

FROM scratch
COPY --from=compiled /out/root /
COPY --from=compiled --chown=65532:65532 /out/data /data
USER 65532:65532
ENV PATH=/usr/bin LD_LIBRARY_PATH=/lib SSL_CERT_FILE=/usr/lib/ssl/cert.pem
# Each setting of a node can be an environment variable; `docker run IMAGE --help` lists them.
# TROUPE_CERTS or TROUPE_INSECURE must be set, too.
ENV TROUPE_LISTEN=0.0.0.0:7100
EXPOSE 7100/tcp 7100/udp
VOLUME /data
# A node hands its actors over before it ends.
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=6s CMD ["/node", "--probe", "ready"]
ENTRYPOINT ["/node"]
