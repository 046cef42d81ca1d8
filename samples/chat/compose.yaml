# The chat in three containers: see README.md. Only the public ports can be reached from outside.
x-node: &node
  image: troupe-chat-node
  build: {context: ../.., args: {SAMPLE: chat-node}}
  read_only: true
  cap_drop: [ALL]
  stop_grace_period: 60s
  environment: &environment
    CHAT_SECRET: ${CHAT_SECRET:?set it to 32 or more random characters}
    CHAT_NODES: http://127.0.0.1:8001,http://127.0.0.1:8002,http://127.0.0.1:8003
    TROUPE_PUBLIC_LISTEN: 0.0.0.0:8000
    TROUPE_PUBLIC_PLAIN: "true"
    TROUPE_INSECURE: "true"
    TROUPE_JOIN: n1:7100,n2:7100,n3:7100
    TROUPE_EXPECT: "3"
    TROUPE_DATA_DIR: /data

services:
  n1:
    <<: *node
    container_name: chat1
    environment: {<<: *environment, TROUPE_NAME: n1}
    ports: ["127.0.0.1:8001:8000"]
    volumes: ["n1:/data"]
  n2:
    <<: *node
    container_name: chat2
    environment: {<<: *environment, TROUPE_NAME: n2}
    ports: ["127.0.0.1:8002:8000"]
    volumes: ["n2:/data"]
  n3:
    <<: *node
    container_name: chat3
    environment: {<<: *environment, TROUPE_NAME: n3}
    ports: ["127.0.0.1:8003:8000"]
    volumes: ["n3:/data"]

volumes:
  n1:
  n2:
  n3:
