# Adds the payment provider, and gives each node a public port with the page.
x-shop: &shop
  environment:
    TROUPE_PAYMENTS: http://payments:8900
    TROUPE_PUBLIC_LISTEN: 0.0.0.0:8000
    TROUPE_PUBLIC_PLAIN: "true"
    TROUPE_PUBLIC_RULES: /rules.toml
    TROUPE_PUBLIC_PAGES: /site
  volumes: ["./rules.toml:/rules.toml:ro", "./site:/site:ro"]

services:
  n1: {<<: *shop, ports: ["127.0.0.1:8001:8000"]}
  n2: {<<: *shop, ports: ["127.0.0.1:8002:8000"]}
  n3: {<<: *shop, ports: ["127.0.0.1:8003:8000"]}
  payments:
    image: python:3-alpine
    stop_signal: SIGINT
    command: python3 /provider.py 0.0.0.0:8900
    volumes: ["./provider.py:/provider.py:ro"]
