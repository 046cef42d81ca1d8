# shellcheck shell=bash
# Sourced by tests that start processes. Creates the temporary directory `work`. When the test ends,
# kills the processes in the array `pids`, which the test declares, and deletes the directory.
work=$(mktemp -d)
end() {
  # shellcheck disable=SC2154
  kill -9 "${pids[@]}" || true
  wait
  rm -rf "$work"
}
trap 'end 2>/dev/null' EXIT
