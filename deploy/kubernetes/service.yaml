# `troupe-nodes` stands for the addresses of all nodes, also of those that have not joined yet. Nodes
# find each other by it. `troupe` stands for the nodes that are ready. Clients use it.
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
apiVersion: v1
kind: Service
metadata:
  name: troupe
spec:
  clusterIP: None
  selector: {app.kubernetes.io/component: node}
  ports:
    - {name: troupe, port: 7100, protocol: TCP}
