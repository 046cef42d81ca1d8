#!/usr/bin/env bash
# slurm_test.sh TROUPE PROGRAM [CASE...]: runs mpi_program.cc under a real Slurm and real sshd.
# Needs root. All happens in namespaces, which end with this script.
(($$ == 1)) || exec unshare --net --mount --uts --pid --fork --kill-child --mount-proc "$0" "$@"
source "$(dirname "$0")/slurm_lab.sh"
source "$(dirname "$0")/mpi_lib.sh"
await_seconds=150 # Slurm's shortest time limit is a minute, and it looks twice a minute.

a_job_survives_a_kill() {
  submit
  says "node n4 on c4: .* 10.91.0.4:.* rank 3"
  kill -9 "$(pid_of n1)"
  await holds 2
  finish_job
}

a_job_survives_the_loss_of_a_machine() {
  submit
  power_off 2
  await holds 2
  finish_job
  power_on 2
}

a_cancelled_job_goes_on_in_the_next() {
  submit
  await has_saved steps
  scancel --user root
  submit
  finish_job
}

a_job_that_meets_its_limit_goes_on_in_the_next() {
  submit --time 1
  await grep -q "TIME LIMIT" "$err"
  submit
  finish_job
}

a_machine_leaves_and_returns_by_ssh() {
  printf 'c1:2\nc2:1\nc3 slots=1 port=22\n' >hosts
  start --private-network --ssh "ssh -F /run/ssh_config" -machinefile hosts
  power_off 1
  await holds 2
  power_on 1
  await grep -q "node n1 on c1 starts again" "$err"
  finish
}

run_cases "$@"
