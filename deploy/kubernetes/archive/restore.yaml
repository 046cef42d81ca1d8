# Never runs by itself. It is the template for a job that restores a point of the archive into a new
# cluster:
#
#   kubectl set env cronjob/troupe-archive-restore AT=2027-03-02T14:03:10Z   # Or AT=now.
#   kubectl create job restore --from cronjob/troupe-archive-restore
#
# The cluster is then held, and the job's log says what will happen when you release it:
#
#   kubectl exec troupe-0 -- troupe release --as-service   # Or --as-copy.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: troupe-archive-restore
spec:
  suspend: true
  schedule: "0 0 31 2 *"  # The 31st of February.
  jobTemplate:
    spec:
      # An interrupted restore goes on when it is run again. Give AT as a date and a time, because
      # -10m would then be another point.
      backoffLimit: 3
      template:
        metadata:
          labels: {app.kubernetes.io/component: restore, troupe-client: "true"}
        spec:
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            seccompProfile: {type: RuntimeDefault}
          enableServiceLinks: false
          automountServiceAccountToken: false
          containers:
            - name: restore
              image: troupe-node
              command: [/usr/bin/troupe]
              args: [restore, $(ARCHIVE), --at, $(AT), --temp-dir, /data, --nodes, "dns:troupe-nodes", --certs, /certs]
              envFrom:
                - configMapRef: {name: troupe-archive}
              env:
                - {name: RCLONE_CONFIG, value: /rclone/rclone.conf}
              resources:
                requests: {cpu: 100m, memory: 256Mi}
              securityContext:
                readOnlyRootFilesystem: true
                allowPrivilegeEscalation: false
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: data, mountPath: /data}
                - {name: certs, mountPath: /certs, readOnly: true}
                - {name: rclone, mountPath: /rclone, readOnly: true}
          volumes:
            - name: data  # For the files of the point.
              emptyDir: {}
            - name: certs
              secret: {secretName: troupe-archive-certs, defaultMode: 0440}
            - name: rclone
              secret: {secretName: troupe-rclone, defaultMode: 0440}
