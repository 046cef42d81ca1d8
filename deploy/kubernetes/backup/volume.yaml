# Choose a storage class that does not fail together with the volumes of the nodes.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: troupe-backups
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 20Gi}}
