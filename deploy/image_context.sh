#!/usr/bin/env bash
# image_context.sh FOLDER PROGRAM TROUPE: fills FOLDER with all that the container image of a node
# has, and with a Dockerfile, so that `docker build FOLDER` makes the image.
#
# PROGRAM is the node, and TROUPE the command troupe. The image has no base image: the shared
# libraries of both programs, the time zones and the trusted authorities come from this machine. So
# it works with whatever compiler and packages have built them.
#
# An archive in a bucket needs rclone, so the image gets that of this machine, if there is one. The
# variable RCLONE names another file, or leaves rclone out if it is empty.
set -euo pipefail
die() { echo "image_context.sh: $*" >&2; exit 1; }
(($# == 3)) || die "expected: FOLDER PROGRAM TROUPE"
folder=$1 program=$2 troupe=$3 root=$1/root
here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")

# first PACKAGE PATH...: prints the first path that exists.
first() {
  local path
  for path in "${@:2}"; do [[ ! -e $path ]] || { echo "$path"; return; }; done
  die "there is no $2; install the package $1"
}
# If this script is part of the conda package, that environment has both, too.
zones=$(first tzdata /usr/share/zoneinfo/Etc "$here/../../zoneinfo/Etc")
authorities=$(first ca-certificates /etc/ssl/certs/ca-certificates.crt \
  /etc/pki/tls/certs/ca-bundle.crt "$here/../../../ssl/cacert.pem")

umask 022 # The node does not run as root.
rm -rf "$root"
mkdir -p "$folder/data" "$root/usr/share/zoneinfo"
install -D "$program" "$root/node"
install -D "$troupe" "$root/usr/bin/troupe"
rclone=${RCLONE-$(command -v rclone || true)}
[[ -z $rclone ]] || install -D "$rclone" "$root/usr/bin/rclone"

# For a program that is linked statically, ldd fails and lists nothing.
while read -r name arrow path _; do
  if [[ $name == /*ld-linux* ]]; then
    install -D "$name" "$root$name" # The program names its loader by this path.
  elif [[ $arrow == "=>" ]]; then
    [[ -f $path ]] || die "the library $name is not found"
    install -D "$path" "$root/lib/${name##*/}"
  fi
done < <(for file in ${rclone:+"$rclone"} "$troupe" "$program"; do ldd "$file" 2>/dev/null || true; done)

# The time zones of reminders. posix/ and right/ have them all again, and localtime is this machine's.
tar --create --directory "$zones/.." --exclude ./posix --exclude ./right --exclude ./localtime . |
  tar --extract --no-same-permissions --directory "$root/usr/share/zoneinfo"
# The authorities for requests by https.
install -D --mode 644 "$authorities" "$root/usr/lib/ssl/cert.pem"

# The programs are built already, so only the last stage is needed.
sed -n '/^FROM scratch/,$ { s/--from=compiled //; s#/out/##; p }' "$here/../Dockerfile" >"$folder/Dockerfile"
