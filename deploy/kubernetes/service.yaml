# `troupe-nodes` stands for the addresses of all nodes, also of those that have not joined yet. Nodes
# find each other by it.
apiVersion: v1
kind: Service
metadata:
  name: troupe-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/component: node}
  ports:
    - {name: troupe, port: 7100, protocol: TCP}
---
# Clients use `troupe`, which leads to any node that is ready. Unlike `troupe-nodes`, it has one address
# that never changes, so no DNS cache can send a client to a pod that is gone.
apiVersion: v1
kind: Service
metadata:
  name: troupe
spec:
  selector: {app.kubernetes.io/component: node}
  ports:
    - {name: troupe, port: 7100, protocol: TCP}
