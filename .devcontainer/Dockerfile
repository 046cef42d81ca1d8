# Debian with all that `./dev` needs to build troupe. Its build context is the root of the tree.
ARG BASE=debian:12
FROM ${BASE}
RUN apt-get update && apt-get install --yes --no-install-recommends git ca-certificates curl gdb procps
COPY dev /setup/dev
RUN /setup/dev setup && rm -r /setup
