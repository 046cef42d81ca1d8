#!/usr/bin/env bash
# mpicc, mpicxx and mpiexec of troupe: the name by which this script is called decides. The
# variables TROUPE_CC and TROUPE_CXX choose the compilers.
set -eu

home=$(readlink -f "$0")
home=${home%/bin/*}
case ${0##*/} in
  *mpiexec | *mpirun) exec "${home%/lib/troupe/mpi}/bin/troupe" run "$@" ;;
  *mpicc) read -ra compiler <<<"${TROUPE_CC:-cc}" ;;
  *) read -ra compiler <<<"${TROUPE_CXX:-c++}" ;;
esac
# The linker drops unused functions and their jump tables, so that they may call what troupe lacks.
compile=("-I$home/include" -ffunction-sections -fdata-sections)
link=("-L$home/lib" "-Wl,-rpath,$home/lib" "-Wl,--gc-sections" -ltroupe_mpi -pthread)

arguments=() show=() has_input=''
for argument; do
  case ${argument/#--show/-show} in
    -showme:compile) exec echo "${compile[@]}" ;;
    -showme:link) exec echo "${link[@]}" ;;
    -showme:incdirs) exec echo "$home/include" ;;
    -showme:libdirs) exec echo "$home/lib" ;;
    -showme:libs) exec echo troupe_mpi ;;
    -showme:version) exec "${home%/lib/troupe/mpi}/bin/troupe" --version ;;
    -show | -showme | -compile[-_]info | -link[-_]info)
      show=(echo) has_input=yes
      continue
      ;;
    -c | -S | -E | -M | -MM | -r | -fsyntax-only) link=() ;;
    - | [!-]*) has_input=yes ;;
  esac
  arguments+=("$argument")
done
[[ $has_input ]] || link=()
# Our folders come first, because build files often name those of another MPI. So does our library,
# which must precede a -lstdc++ among the arguments to see the program's file streams.
first=()
((${#link[@]} == 0)) || first=("${link[0]}" "-Wl,--push-state,--no-as-needed,-ltroupe_mpi,--pop-state")
exec "${show[@]}" "${compiler[@]}" "${compile[@]}" "${first[@]}" "${arguments[@]}" "${link[@]:1}"
