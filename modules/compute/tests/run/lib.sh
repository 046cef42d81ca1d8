# What the tests of `troupe run` share. Takes the arguments TROUPE and PROGRAM.
set -euo pipefail

work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; rm -rf "$work"' EXIT
# All paths have characters that a shell treats specially.
home="$work/it's a \$dir"
mkdir "$home" "$work/bin" "$work/tmp"
troupe=$home/troupe
cp "$1" "$troupe"
ln -s "$(realpath "$2")" "$home/my program"
shift 2
tests=$(realpath "$(dirname "$0")") case="the set-up" await_seconds=30
exec </dev/null
cd "$home"
ulimit -c 0
seeds=${TROUPE_SEEDS:-1..6}
unset SLURM_JOB_NODELIST WORD TROUPE_SEEDS
export OMPI_MCA_pml=ob1 # Spares Open MPI the search for fast networks.
export TMPDIR=$work/tmp PATH=$work/bin:$PATH RUN_TEST=$work
program="./my program" out=$work/out err=$work/err

fail() {
  echo "FAILED in $case: $*" >&2
  tail -n 30 "$out" "$err" | cut -c1-300 >&2
  exit 1
}
# run CODE ARGUMENT...: runs the launcher, which must end with this exit code.
run() {
  local code=0
  timeout 60 "$troupe" run "${@:2}" >"$out" 2>"$err" || code=$?
  ((code == $1)) || fail "exit code $code, not $1"
}
says() { grep -qE -- "$1" "$err" || fail "no line with: $1"; }
prints() { [[ $(<"$out") == "$1" ]] || fail "the output is not: $1"; }
await() {
  local limit=$((SECONDS + await_seconds))
  while ((SECONDS < limit)); do
    ! "$@" || return 0
    sleep 0.05
  done
  fail "waited in vain for: $*"
}
pid_of() { sed -nE "s/^troupe: node $1.*: pid ([0-9]+).*/\1/p" "$err" | tail -n 1; }
recovered() { (($(grep -c "the run has recovered" "$err") >= $1)); }
children_of() { cat "/proc/$1"/task/*/children 2>/dev/null || true; }
address_of() { sed -nE "s/^troupe: node $1.* address ([^,]+),.*/\1/p" "$err"; }
no_files() { [[ -z $(ls -A "$TMPDIR") ]]; }
# Keepers and nodes have the working directory of this test.
nothing_left() {
  local process
  for process in /proc/[0-9]*; do
    [[ $process == "/proc/$$" || ! $process/cwd -ef $home ]] || return 1
  done
  no_files
}

# run_cases [CASE...]: by default, each function of the script with a _ in its name is a
# case. After each, no process and no temporary file may be left.
run_cases() {
  # shellcheck disable=SC2046
  (($# > 0)) || set -- $(sed -nE 's/^(\w+_\w+)\(\) \{$/\1/p' "$tests/${0##*/}")
  for case; do
    "$case"
    await nothing_left
    echo "ok after $SECONDS s: $case"
  done
}
