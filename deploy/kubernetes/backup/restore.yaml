# Never runs by itself. It is the template for a job that restores the newest backup into a new cluster:
#
#   kubectl create job restore --from cronjob/troupe-restore
#
# The cluster is then held, and the job's log says what will happen when you release it:
#
#   kubectl exec troupe-0 -- troupe release --as-service   # Or --as-copy.
#
# The nodes are not ready during a restore, so the job uses the service that also has such nodes.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: troupe-restore
spec:
  suspend: true
  schedule: "0 0 31 2 *"  # The 31st of February.
  jobTemplate:
    spec:
      backoffLimit: 3  # A restore that was interrupted goes on when it is run again.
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
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          enableServiceLinks: false
          automountServiceAccountToken: false
          containers:
            - name: restore
              image: troupe-node
              command: [/usr/bin/troupe]
              args: [restore, /data/backups, --nodes, "dns:troupe-nodes", --certs, /certs]
              resources:
                requests: {cpu: 100m, memory: 256Mi}
              securityContext:
                readOnlyRootFilesystem: true
                allowPrivilegeEscalation: false
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: backups, mountPath: /data}
                - {name: certs, mountPath: /certs, readOnly: true}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: troupe-backups}
            - name: certs
              secret: {secretName: troupe-backup-certs, defaultMode: 0440}
