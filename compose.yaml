# Three nodes of a cluster and its archiver on one machine, for trying it out:
#
#   docker compose up     # or: podman-compose
#   curl -X POST 127.0.0.1:7101/actors/Greeter/world/greet -d '{"name": "reader"}' \
#     -H 'Content-Type: application/json'
#
# Set IMAGE to the name of another image. The nodes trust everybody in their network. For machines
# that others can reach, use certificates (docs/guide/deployment.md).
x-node: &node
  image: ${IMAGE:-troupe-hello}
  build: .
  read_only: true
  cap_drop: [ALL]
  restart: always
  stop_grace_period: 60s
  environment: &environment
    TROUPE_INSECURE: "true"
    TROUPE_JOIN: n1:7100,n2:7100,n3:7100
    TROUPE_EXPECT: "3"
    TROUPE_DATA_DIR: /data

services:
  n1:
    <<: *node
    environment: {<<: *environment, TROUPE_NAME: n1}
    ports: ["127.0.0.1:7101:7100"]
    volumes: ["n1:/data"]
  n2:
    <<: *node
    environment: {<<: *environment, TROUPE_NAME: n2}
    ports: ["127.0.0.1:7102:7100"]
    volumes: ["n2:/data"]
  n3:
    <<: *node
    environment: {<<: *environment, TROUPE_NAME: n3}
    ports: ["127.0.0.1:7103:7100"]
    volumes: ["n3:/data"]
  # Keeps each second of the cluster. A new cluster, also a restored one, needs a new archive, such
  # as ARCHIVE=/data/2. To run another command of troupe there:
  #
  #   docker compose exec archiver troupe archive --list /data/1
  archiver:
    <<: *node
    entrypoint: [troupe]
    command: [archive, "${ARCHIVE:-/data/1}", --metrics, "*:9465"]
    environment: {TROUPE_NODES: "n1:7100,n2:7100,n3:7100", TMPDIR: /data}
    healthcheck: {disable: true}  # The image's check is for a node.
    depends_on: [n1, n2, n3]
    volumes: ["archive:/data"]

volumes:
  n1:
  n2:
  n3:
  archive:
