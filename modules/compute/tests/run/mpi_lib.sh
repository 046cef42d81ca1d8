# What the tests with mpi_program.cc share, beyond lib.sh. All their runs have four ranks.
source "$(dirname "$0")/lib.sh"

seq 30000 >input
run 0 -n 4 "$program" <input
expected=$(<"$out")

# holds COUNT: true if the ranks have come to their halt so often.
holds() { (($(grep -c "^rank . holds" "$err") >= 4 * $1)); }
pid_of_rank() { sed -n "s/^rank $1 holds at //p" "$err" | tail -n 1; }
has_saved() { [[ $(compgen -G "$1/step-50.*/rank-?" | wc -l) == 4 ]]; }
# start ARGUMENT...: starts a run, with its input in a pipe, that lasts until finish is called.
start() {
  touch hold
  : >"$err"
  "$troupe" run -n 4 "$@" "$program" < <(cat input) >"$out" 2>"$err" &
  launcher=$!
  await holds 1
}
finish() {
  rm hold
  wait "$launcher" || fail "exit code $?"
  # Ranks that move just as they end print their result again, and the launcher says so.
  if grep -q "ranks return to a machine" "$err"; then uniq "$out" >result && mv result "$out"; fi
  prints "$expected"
}
