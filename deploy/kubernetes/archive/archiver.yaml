apiVersion: apps/v1
kind: Deployment
metadata:
  name: troupe-archive
spec:
  # Two archivers of one archive would keep replacing each other.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app.kubernetes.io/component: archive}
  template:
    metadata:
      labels: {app.kubernetes.io/component: archive, troupe-client: "true"}
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      enableServiceLinks: false
      automountServiceAccountToken: false
      containers:
        # It has no probes: it retries by itself, and a restart would only begin its scans again.
        - name: archiver
          image: troupe-node
          command: [/usr/bin/troupe]
          # A directory serves one archive only, so it is named after it.
          args: [archive, $(ARCHIVE), --dir, /data/$(ARCHIVE), --keep, 30d, --metrics, "*:9465"]
          envFrom:
            - configMapRef: {name: troupe-archive}
          env:
            - {name: TROUPE_NODES, value: "dns:troupe-nodes"}
            - {name: TROUPE_CERTS, value: /certs}
            - {name: RCLONE_CONFIG, value: /rclone/rclone.conf}
            - {name: TMPDIR, value: /data}  # For commands that you run in this pod.
          ports:
            - {name: metrics, containerPort: 9465}
          resources:
            requests: {cpu: 250m, memory: 512Mi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: certs, mountPath: /certs, readOnly: true}
            - {name: rclone, mountPath: /rclone, readOnly: true}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: troupe-archive}
        - name: certs
          secret: {secretName: troupe-archive-certs, defaultMode: 0440}
        - name: rclone
          secret: {secretName: troupe-rclone, defaultMode: 0440}
