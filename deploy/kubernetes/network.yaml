# Only nodes, and pods with the label troupe-client: "true", can reach the nodes.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: troupe
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/component: node}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/component: node}
      ports:
        - {port: 7100, protocol: TCP}
        - {port: 7100, protocol: UDP}
    - from:
        # kustomize would add the name of the application to matchLabels.
        - podSelector:
            matchExpressions: [{key: troupe-client, operator: In, values: ["true"]}]
      ports:
        - {port: 7100, protocol: TCP}
