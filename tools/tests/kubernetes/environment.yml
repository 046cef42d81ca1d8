# The Kubernetes of lab.sh. This version works with cgroup v1, and with the containerd of Debian 12.
channels: [conda-forge]
dependencies: [kubernetes-server=1.34, kubernetes-node=1.34, kubernetes-client=1.34, etcd, coredns]
