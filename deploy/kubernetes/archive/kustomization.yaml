# Keeps each second of the cluster in the folder above, in a bucket. docs/guide/containers.md explains it.
#
#   kubectl create secret generic troupe-archive-certs --from-file=certs/client
#   kubectl create secret generic troupe-rclone --from-file=rclone.conf
#   kubectl apply --kustomize deploy/kubernetes/archive
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - volume.yaml
  - archiver.yaml
  - metrics.yaml
  - restore.yaml
labels:
  - pairs: {app.kubernetes.io/name: troupe-hello}
    includeSelectors: true
# Put your place here: `store` is a remote of rclone.conf, and `archives` a bucket that exists. A
# restored cluster needs a new archive, so this one has a number.
configMapGenerator:
  - name: troupe-archive
    literals: ["ARCHIVE=rclone:store:archives/hello/1"]
# Put the image of your nodes here, and change it with theirs. It must have rclone.
images:
  - name: troupe-node
    newName: registry.example/troupe-hello
    newTag: "1"
