# Backs up the cluster each night, and keeps 14 backups. To make one now:
#
#   kubectl create job backup-now --from cronjob/troupe-backup
apiVersion: batch/v1
kind: CronJob
metadata:
  name: troupe-backup
spec:
  schedule: "0 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: 72000  # A backup that hangs must not keep the next one from starting.
      template:
        metadata:
          labels: {app.kubernetes.io/component: backup, troupe-client: "true"}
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
            - name: backup
              image: troupe-node
              command: [/usr/bin/troupe]
              args: [backup, /data/backups, --keep, "14", --nodes, "dns:troupe-nodes", --certs, /certs]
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
