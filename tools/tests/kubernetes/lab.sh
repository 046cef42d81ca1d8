#!/usr/bin/env bash
# lab.sh COMMAND...: runs a command beside a new Kubernetes of one machine: etcd, the API server, the
# scheduler, the controllers, a kubelet, kube-proxy, containerd and CoreDNS. All are in their own
# namespaces for the network, mounts and processes, and end with the command. Needs root.
#
# The command starts in the temporary folder $KUBE_LAB. It can use kubectl and ctr, and looks up names
# as a pod does. There is no registry, and nobody enforces network policies.
set -euo pipefail

if [[ -z ${KUBE_LAB:-} ]]; then
  KUBE_LAB=$(mktemp -d --tmpdir=/var/tmp)
  export KUBE_LAB
  traces() { ls -dr /sys/fs/cgroup/{,*/}k8s.io/{*/,} /var/lib/{kubelet,cni,containers} 2>/dev/null || true; }
  of_others=$(traces)
  unshare --net --mount --pid --uts --ipc --kill-child --mount-proc "$0" "$@" &
  lab=$!
  # shellcheck disable=SC2317
  clean() {
    # The end of the first process of the namespace ends all others. Their empty cgroups stay.
    # shellcheck disable=SC2046
    kill -KILL $(cat "/proc/$lab/task/$lab/children") || true
    wait
    traces | grep -vxF "$of_others" | xargs rmdir || true
    rm -rf --one-file-system "$KUBE_LAB"
  } 2>/dev/null
  trap clean EXIT
  wait "$lab"
  exit
fi

# ---- A machine

cd "$KUBE_LAB"
hostname lab
mount --make-rshared /
resolver=$(readlink -m /etc/resolv.conf)  # It may be in /run.
for folder in /run /var/log /var/lib/{kubelet,cni,containers}; do
  mkdir -p "$folder"
  mount -t tmpfs lab "$folder"
done
# cover FILE TEXT: only the lab sees this text in the file.
cover() {
  echo "$2" >"${1##*/}"
  mount --bind "${1##*/}" "$1"
}
[[ -e $resolver ]] || install -D /dev/null "$resolver"
cover "$resolver" $'nameserver 10.88.0.1\nsearch default.svc.cluster.local'
# The kubelet insists on these values, which would hold for the whole machine.
for setting in vm/{overcommit_memory=1,panic_on_oom=0} kernel/{panic=10,panic_on_oops=1} \
  kernel/keys/{root_maxkeys=1000000,root_maxbytes=25000000}; do
  cover "/proc/sys/${setting%=*}" "${setting#*=}"
done
ip link set lo up
# Without an address of its own, a bridge takes that of a pod, and changes it when this pod ends.
ip link add cni0 address 02:00:00:00:00:01 up type bridge
ip address add 10.88.0.1/24 dev cni0
ip route add default dev cni0

# ---- Settings

export KUBECONFIG=$PWD/kubeconfig KUBECACHEDIR=$PWD/cache CONTAINERD_NAMESPACE=k8s.io
unset {http,https}_proxy {HTTP,HTTPS}_PROXY
mkdir cni pki logs
openssl genrsa -out pki/accounts.key 2048
token=$(openssl rand -hex 16)
echo "$token,admin,1,system:masters" >pki/tokens
cat >kubeconfig <<END
apiVersion: v1
kind: Config
current-context: lab
contexts: [{name: lab, context: {cluster: lab, user: admin}}]
clusters: [{name: lab, cluster: {server: "https://10.88.0.1:6443", certificate-authority: pki/apiserver.crt}}]
users: [{name: admin, user: {token: "$token"}}]
END
cat >cni/lab.conflist <<END
{"cniVersion": "1.0.0", "name": "lab", "plugins": [{"type": "bridge", "bridge": "cni0", "isGateway": true,
 "hairpinMode": true, "ipam": {"type": "host-local", "subnet": "10.88.0.0/24", "routes": [{"dst": "0.0.0.0/0"}]}}]}
END
cat >containerd.toml <<END
version = 2
root = "$PWD/containerd"
[plugins."io.containerd.internal.v1.opt"]
path = "$PWD/opt"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {bin_dir = "/usr/lib/cni", conf_dir = "$PWD/cni"}
END
cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
featureGates: {KubeletInUserNamespace: true}
cgroupDriver: cgroupfs
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
protectKernelDefaults: true
makeIPTablesUtilChains: false
localStorageCapacityIsolation: false
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 10Mi}
volumePluginDir: $PWD/plugins
clusterDNS: [10.88.0.1]
clusterDomain: cluster.local
resolvConf: ""
END
# Answers may be 30 s old, as in most clusters.
cat >Corefile <<END
.:53 {
  bind 10.88.0.1
  kubernetes cluster.local {
    kubeconfig $KUBECONFIG lab
    ttl 30
  }
  cache 30
}
END

# ---- Kubernetes

start() { "$@" &>"logs/$1" & }
await() {
  until "$@" &>logs/await; do
    ((SECONDS < 300)) || { tail logs/*; echo "FAILED: Kubernetes did not start: $*"; exit 1; }
    sleep 2
  done
}

start containerd --config containerd.toml
start etcd --data-dir /run/etcd
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir pki --advertise-address 10.88.0.1 \
  --token-auth-file pki/tokens --service-cluster-ip-range 10.89.0.0/24 --service-account-issuer lab \
  --service-account-key-file pki/accounts.key --service-account-signing-key-file pki/accounts.key \
  --kubelet-preferred-address-types InternalIP

# Each pod has a container that does nothing but hold its namespaces.
gcc -static -o pause -x c - <<<'int pause(void); int main(void) { return pause(); }'
tar -c pause | podman import --quiet --change 'ENTRYPOINT ["/pause"]' - localhost/pause:1 >/dev/null
await ctr version
podman save --quiet localhost/pause:1 | ctr images import - >/dev/null

await kubectl get --raw /readyz
start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 \
  --service-account-private-key-file pki/accounts.key --flex-volume-plugin-dir plugins
start kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
start kubelet --config kubelet.yaml --kubeconfig kubeconfig --node-ip 10.88.0.1 \
  --container-runtime-endpoint unix:///run/containerd/containerd.sock
# The zeros keep kube-proxy from changing limits of the whole machine.
start kube-proxy --kubeconfig kubeconfig --cluster-cidr 10.88.0.0/24 --conntrack-max-per-core 0 \
  --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0 --oom-score-adj 0
start coredns -conf Corefile

for volume in volume-{1..14}; do
  mkdir "$volume"
  cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: $volume}
spec:
  capacity: {storage: 100Gi}
  accessModes: [ReadWriteOnce]
  local: {path: $PWD/$volume}
  nodeAffinity:
    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}
END
done | kubectl create --filename - >/dev/null
await kubectl wait --for condition=Ready node/lab
await kubectl get serviceaccount default
echo "$(kubelet --version) is ready after $SECONDS s"
"$@"
