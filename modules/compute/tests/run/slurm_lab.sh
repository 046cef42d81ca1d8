# Makes the machines c1 to c4 as network namespaces, each with slurmd and sshd, and runs slurmctld
# here. The caller must have namespaces of its own.
set -euo pipefail
export SLURM_CONF=/run/slurm.conf PATH=$PATH:/usr/sbin

power_on() {
  ip link set "port$1" up
  nsenter --net="/run/netns/c$1" --wd=/ unshare --uts sh -c "hostname c$1
    /usr/sbin/sshd -f /run/sshd_config && slurmd -b"
}
# The cable goes first, so that the others hear nothing of the deaths.
power_off() {
  ip link set "port$1" down
  ip netns pids "c$1" | xargs kill -9 2>/dev/null || true
}

queue_is_empty() { [[ -z $(squeue --noheader) ]]; }
# submit FLAG...: like start of mpi_lib.sh, but as a batch job that goes on from the folder steps.
submit() {
  await queue_is_empty
  touch hold
  : >"$err"
  sbatch --quiet --nodes 4 --ntasks 4 --no-kill --no-requeue --output "$out" --error "$err" "$@" \
    --wrap "./troupe run --private-network --save-dir steps --resume '$program' <input; echo exit code \$? >&2"
  await holds 1
}
finish_job() {
  rm hold
  await grep -q "^exit code" "$err"
  says "^exit code 0"
  says "rank 0 begins at step [45]0"
  prints "$expected"
  rm steps/troupe-finished
}

hostname head
mount -t tmpfs -o mode=755 lab /run
mkdir /run/{munge,sshd,state}
printf '%s\n' "127.0.0.1 localhost" "10.91.0.254 head" >/run/hosts
for i in 1 2 3 4; do echo "10.91.0.$i c$i" >>/run/hosts; done
mount --bind /run/hosts /etc/hosts
ssh-keygen -q -t ed25519 -N '' -f /run/key
echo "* $(</run/key.pub)" >/run/known_hosts
printf '%s\n' "IdentityFile /run/key" "UserKnownHostsFile /run/known_hosts" "BatchMode yes" \
  "ConnectTimeout 5" "ServerAliveInterval 3" >/run/ssh_config
printf '%s\n' "HostKey /run/key" "AuthorizedKeysFile /run/key.pub" "PidFile none" >/run/sshd_config
cat >$SLURM_CONF <<'END'
ClusterName=lab
SlurmctldHost=head
SlurmUser=root
StateSaveLocation=/run/state
SlurmdSpoolDir=/run/spool.%n
SlurmdPidFile=/run/slurmd.%n.pid
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
SlurmdParameters=config_overrides
SlurmdTimeout=20
ReturnToService=2
MailProg=/bin/true
NodeName=c[1-4] CPUs=2
PartitionName=all Nodes=ALL Default=YES
END

ip link set lo up
ip link add switch up address 02:00:00:00:00:01 type bridge
ip address add 10.91.0.254/24 dev switch
mungekey --create --keyfile /run/munge.key
munged --force --key-file /run/munge.key --log-file /run/munge.log --seed-file /run/munge.seed
slurmctld -c
for i in 1 2 3 4; do
  ip netns add c$i
  ip link add port$i master switch type veth peer name eth0 netns c$i
  ip -n c$i address add 10.91.0.$i/24 dev eth0
  ip -n c$i link set eth0 up
  ip -n c$i link set lo up
  power_on $i
done
