# A nightly backup of the cluster in the folder above. docs/guide/backups.md explains it.
#
#   kubectl create secret generic troupe-backup-certs --from-file=certs/client
#   kubectl apply --kustomize deploy/kubernetes/backup
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - volume.yaml
  - backup.yaml
  - restore.yaml
labels:
  - pairs: {app.kubernetes.io/name: troupe-hello}
# Put the image of your nodes here, and change it with theirs. It has the command troupe.
images:
  - name: troupe-node
    newName: registry.example/troupe-hello
    newTag: "1"
