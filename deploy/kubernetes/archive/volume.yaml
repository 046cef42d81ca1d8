# For the files of the newest point, and those that wait for the bucket. If this volume is lost, the
# archiver fetches the newest point from the bucket again.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: troupe-archive
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 20Gi}}
