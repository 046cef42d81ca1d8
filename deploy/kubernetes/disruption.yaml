# Kubernetes takes down only one node at a time, for example when it empties a machine.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: troupe
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/component: node}
