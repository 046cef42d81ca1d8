apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: troupe
spec:
  serviceName: troupe-nodes
  replicas: 3  # Before you lower it, run `troupe remove-node`: see docs/guide/containers.md.
  # The nodes find each other, so none has to wait for another. New versions are installed on one
  # node at a time, as soon as the node before is ready for a minute, in which its replicas catch up.
  podManagementPolicy: Parallel
  minReadySeconds: 60
  selector:
    matchLabels: {app.kubernetes.io/component: node}
  template:
    metadata:
      labels: {app.kubernetes.io/component: node}
    spec:
      # More than the setting drain-limit, so that a node can hand over its actors.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      # Without this, Kubernetes would set variables such as TROUPE_PORT for a service called troupe.
      enableServiceLinks: false
      automountServiceAccountToken: false  # A node never talks to Kubernetes.
      # Not two nodes on one machine, if possible.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/component: node}
      containers:
        - name: node
          image: troupe-node
          env:
            - name: TROUPE_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: TROUPE_JOIN, value: "dns:troupe-nodes"}
            - {name: TROUPE_EXPECT, value: "3"}
            - {name: TROUPE_DATA_DIR, value: /data}
            - {name: TROUPE_CERTS, value: /certs}
          ports:
            - {name: troupe, containerPort: 7100, protocol: TCP}
            - {name: gossip, containerPort: 7100, protocol: UDP}
          # The node itself asks the running node, because it has the certificates for that.
          readinessProbe:
            exec: {command: [/node, --probe, ready]}
            periodSeconds: 5
            timeoutSeconds: 6
          livenessProbe:
            exec: {command: [/node, --probe, health]}
            initialDelaySeconds: 20
            periodSeconds: 10
            timeoutSeconds: 6
            failureThreshold: 6
          resources:
            requests: {cpu: 500m, memory: 256Mi}
            limits: {memory: 1Gi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: certs, mountPath: /certs, readOnly: true}
      volumes:
        - name: certs
          secret: {secretName: troupe-certs, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 4Gi}}  # Four times the memory.
