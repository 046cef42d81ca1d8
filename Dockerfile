# An image with two statically linked programs: a sample node, and the command troupe. Beside them,
# it has only the time zones for reminders, and the authorities that Fetch() trusts.
#
#   docker build --tag troupe-hello .
#   docker build --tag troupe-bank --build-arg SAMPLE=bank .
#
# The node runs as PID 1 and as user 65532, and writes only to /data.
ARG BASE=debian:12-slim

FROM ${BASE} AS compiled
COPY . /troupe
ARG SAMPLE=hello
RUN /troupe/dev build release troupe-${SAMPLE}-static troupe-static && mkdir -p /out/data && \
    cp /troupe/build/release/static/troupe-${SAMPLE} /out/node && \
    cp /troupe/build/release/static/troupe /out/troupe && \
    /troupe/deploy/system_data.sh /out/system && \
    /troupe/deploy/notices.sh >/out/NOTICES

FROM scratch
COPY --from=compiled /out/system /
COPY --from=compiled /out/troupe /usr/bin/troupe
COPY --from=compiled /out/node /node
COPY --from=compiled /out/NOTICES /NOTICES
COPY --from=compiled --chown=65532:65532 /out/data /data
USER 65532:65532
# Each setting of a node can be an environment variable; `podman run IMAGE --help` lists them.
# TROUPE_CERTS or TROUPE_INSECURE must be set, too.
ENV TROUPE_LISTEN=0.0.0.0:7100
EXPOSE 7100/tcp 7100/udp
VOLUME /data
# A node hands its actors over before it ends.
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=6s CMD ["/node", "--probe", "ready"]
ENTRYPOINT ["/node"]
