#!/usr/bin/env bash
# networks_test.sh TROUPE MPICC [CASE...]: runs ../mpi/standard.c with MPICH and with Open MPI over
# TCP, on machines that are network namespaces. TROUPE_SEEDS=A..B chooses the storms. MPICC is
# troupe-mpicc. All happens in namespaces, which end with this script.
if (($$ != 1)); then
  namespaces=(unshare --net --mount --uts --pid --fork --kill-child --mount-proc)
  ((EUID == 0)) || namespaces+=(--map-root-user)
  "${namespaces[@]}" true || { echo "SKIPPED: this user cannot create namespaces"; exit 77; }
  exec "${namespaces[@]}" "$0" "$@"
fi
mpicc=$(realpath --no-symlinks "$2") PATH=$PATH:/usr/sbin TROUPE_SEEDS=${TROUPE_SEEDS:-1..1}
# shellcheck source=modules/compute/tests/run/lib.sh
source "$(dirname "$0")/lib.sh"
await_seconds=120 ranks=3

mount -t tmpfs -o mode=755 lab /run
ip link set lo up
ip link add switch up address 02:00:00:00:00:01 type bridge
ip address add 10.92.0.254/24 dev switch
printf '%s\n' "127.0.0.1 localhost" >/run/hosts
for i in 1 2 3 4; do
  echo "10.92.0.$i c$i" >>/run/hosts
  ip netns add c$i
  ip link add port$i master switch up type veth peer name eth0 netns c$i
  ip -n c$i address add 10.92.0.$i/24 dev eth0
  ip -n c$i link set eth0 up
  ip -n c$i link set lo up
done
mount --bind /run/hosts /etc/hosts
# Like ssh, this is not the remote process. Each machine has a name and shared memory of its own.
cat >"$work/bin/ssh" <<'END'
#!/usr/bin/env bash
host=${*: -2:1}
[[ ! -e $RUN_TEST/off.$host ]] || exit 255
exec 3<&0
ip netns exec "$host" unshare --uts --ipc --mount setsid \
  sh -c "hostname $host && mount -t tmpfs shm /dev/shm && ${*: -1}" <&3 &
exec 3<&- <&- >&-
wait $!
END
chmod +x "$work/bin/ssh"
# Debian's Open MPI is configured without one-sided calls over TCP.
export UCX_TLS=tcp,self OMPI_MCA_osc=^ucx
for mpi in mpich openmpi; do TROUPE_MPI=$mpi "$mpicc" -O1 "$tests/../mpi/standard.c" -o $mpi; done

# start MPI HOSTS STEPS PAUSE_MS: the run cannot end before finish is called.
start() {
  rm -rf files
  touch hold
  : >"$err"
  HOLD=$home/hold "$troupe" run -n "$ranks" --private-network --hang-limit 40s --hosts "$2" --output files \
    "./$1" "${@:3}" >"$out" 2>"$err" &
  launcher=$!
}
finish() {
  rm hold
  wait "$launcher" || fail "exit code $?"
  diff -r expected files >"$out" || fail "other files"
}
calm() {
  rm -rf expected
  run 0 -n "$ranks" --output expected "./$1" "$2"
  [[ $(wc -l <expected/rows) == "$2" ]] || fail "rows are missing"
}
signal_machine() { ip netns pids "c$2" | xargs kill "-$1" 2>/dev/null || true; }
# The cable goes first, so that the others hear nothing of the deaths.
function power_off {
  touch "$work/off.c$1"
  ip link set "port$1" down
  signal_machine KILL "$1"
}
function power_on {
  rm "$work/off.c$1"
  ip link set "port$1" up
}
count() { grep -c -- "$1" "$err" || true; }
has_more() { (($(count "$1") > $2)); }

needs_the_word_that_the_network_is_private() {
  run 2 --hosts c1,c2,c3 ./mpich
  says "say so with --private-network"
  printf '#!/bin/sh\nexec ./openmpi\n' >hidden
  chmod +x hidden
  run 1 --hosts c1,c2,c3 ./hidden
  says "say so with --private-network"
  run 0 --hosts c1,c2,c3 hostname
  [[ $(sort "$out" | xargs) == "c1 c2 c3" ]] || fail "other machines"
}

# The ranks are first all on one machine, then two and two, and after the loss one, two and one.
sums_do_not_depend_on_where_the_ranks_are() {
  local ranks=4
  for mpi in mpich openmpi; do
    calm $mpi 15
    start $mpi c1:2,c2:2,c3:1,c4:1 15 50
    await grep -q "step 10 is done" "$err"
    power_off 1
    await has_more "rank 0 of 4 begins at step [1-9]" 0
    finish
    power_on 1
  done
}

# strike KIND MACHINE
strike() {
  case $1 in
    0) kill -9 "$(sed -n "s/^rank $(($2 % ranks)) .* as //p" "$err" | tail -n 1)" 2>/dev/null || true ;;
    1) kill -9 "$(pid_of "n$2")" 2>/dev/null || true ;;
    2) power_off "$2" && sleep 2 && power_on "$2" ;;
    3) signal_machine TERM "$2" ;;
    4) signal_machine STOP "$2" && sleep 3 && signal_machine CONT "$2" ;;
    5) ip link set "port$2" down && sleep 3 && ip link set "port$2" up ;;
  esac
}

# Each fault comes when the ranks have saved two more steps, or have done them all.
survives_storms() {
  local seed steps fault saves
  for mpi in ${STORM_MPIS:-mpich openmpi}; do
    steps=${STORM_STEPS:-30}
    calm "$mpi" "$steps"
    for ((seed = ${seeds%..*}; seed <= ${seeds#*..}; ++seed)); do
      RANDOM=$seed case="seed $seed with $mpi"
      start "$mpi" c1,c2,c3,c4 "$steps" 50
      for ((fault = 0; fault < steps / 20; ++fault)); do
        saves=$(count "is done")
        await has_progressed $((saves + 1)) "$steps"
        sleep "0.$((RANDOM % 3))$((RANDOM % 10))"
        strike $(((seed + fault) % 6)) $((RANDOM % 3 + 1))
      done
      finish
      echo "$case: $(tail -n 1 "$err")"
    done
  done
}
has_progressed() { has_more "is done" "$1" || grep -q "step $2 is done" "$err"; }

run_cases "$@"
