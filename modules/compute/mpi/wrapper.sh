#!/usr/bin/env bash
# mpicc, mpicxx, mpif90 and mpiexec of troupe: the name by which this script is called decides. The
# first three call the wrapper of your MPI, and add the library for checkpoints.
#
# TROUPE_MPI chooses that MPI, by Debian's suffix (mpich, openmpi) or by the directory in which it is
# installed. The default is the first in PATH. TROUPE_CC, TROUPE_CXX and TROUPE_FC choose compilers.
set -eu

self=$(readlink -f "$0")
home=${self%/bin/*}
case ${0##*/} in
  *mpiexec | *mpirun) exec "${home%/lib/troupe/mpi}/bin/troupe" run "$@" ;;
  *mpicc) name=mpicc language=CC ;;
  *mpif90 | *mpifort) name=mpif90 language=FC ;;
  *) name=mpicxx language=CXX ;;
esac
compiler=TROUPE_$language
[[ -z ${!compiler:-} ]] || export "MPICH_$language=${!compiler}" "OMPI_$language=${!compiler}"

case ${TROUPE_MPI:-} in
  */*) name=$TROUPE_MPI/bin/$name ;;
  ?*) name=$name.$TROUPE_MPI ;;
esac
wrapper=''
while IFS= read -r candidate; do
  [[ -n $wrapper || $(readlink -f "$candidate") == */lib/troupe/mpi/bin/mpicc ]] || wrapper=$candidate
done < <(type -aP "$name")
if [[ -z $wrapper ]]; then
  echo "${0##*/}: there is no $name: install MPICH or Open MPI, such as Debian's libopenmpi-dev" >&2
  exit 127
fi

compile=("-I$home/include")
# The launcher knows by this library that the program may restart, so it is always recorded.
link=("-L$home/lib" "-Wl,-rpath,$home/lib" "-Wl,--push-state,--no-as-needed" -ltroupe_mpi "-Wl,--pop-state")
shown_link=("-L$home/lib" "-Wl,-rpath,$home/lib" -ltroupe_mpi)
has_input='' shows=''
for argument; do
  case ${argument/#--show/-show} in
    -showme:compile) ours=${compile[*]} ;;
    -showme:link) ours=${shown_link[*]} ;;
    -showme:incdirs) ours=$home/include ;;
    -showme:libdirs) ours=$home/lib ;;
    -showme:libs) ours=troupe_mpi ;;
    -show | -showme | -compile[-_]info | -link[-_]info) shows=yes ;;
    -c | -S | -E | -M | -MM | -r | -fsyntax-only) link=() ;;
    - | [!-]*) has_input=yes ;;
  esac
done
if [[ -n ${ours:-} ]]; then
  theirs=$("$wrapper" "$@")
  exec echo "$ours $theirs"
fi
if [[ -n $shows ]]; then
  read -r first rest < <("$wrapper" "$@")
  exec echo "$first" "${compile[@]}" "$rest" ${link:+"${shown_link[@]}"}
fi
[[ -n $has_input ]] || exec "$wrapper" "$@"
[[ $language == FC ]] || exec "$wrapper" "${compile[@]}" "$@" "${link[@]}"

# The module is in an archive, so that only a program that uses it counts as one with checkpoints.
module=$(mktemp -d)
trap 'rm -rf "$module"' EXIT
[[ $wrapper == /* ]] || wrapper=$PWD/$wrapper
(cd "$module" && "$wrapper" -fPIC -c "$home/include/troupe_checkpoints.f90" && ar rcs module.a ./*.o)
"$wrapper" "${compile[@]}" "-I$module" "$@" ${link:+"$module/module.a"} "${link[@]}"
