# Prometheus reads troupe-archive:9465.
apiVersion: v1
kind: Service
metadata:
  name: troupe-archive
spec:
  selector: {app.kubernetes.io/component: archive}
  ports:
    - {name: metrics, port: 9465}
---
# Only pods with the label troupe-client: "true" can reach the archiver, and only its metrics.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: troupe-archive
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/component: archive}
  policyTypes: [Ingress]
  ingress:
    - from:
        # kustomize would add the name of the application to matchLabels.
        - podSelector:
            matchExpressions: [{key: troupe-client, operator: In, values: ["true"]}]
      ports:
        - {port: 9465, protocol: TCP}
