# shellcheck shell=bash
# source podman.sh FOLDER: for tests that run containers. Podman asks for more files and processes
# than some machines allow, so it gets modest settings, in a file in FOLDER.
export CONTAINERS_CONF=$1/containers.conf
printf '[containers]\ndefault_ulimits = ["nofile=%s:%s", "nproc=4096:4096"]\n[engine]\nruntime = "runc"\n' \
  "$(ulimit -Hn)" "$(ulimit -Hn)" >"$CONTAINERS_CONF"
