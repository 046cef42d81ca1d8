#include "completion.h"

namespace troupe {
namespace {

// The script gets the names of types and methods from the cluster, by running `troupe schema`. It
// passes on those flags of the command line that say how to reach the cluster.
constexpr char kBash[] = R"bash(# Load it with: source <(troupe completion bash)
_troupe() {
  # Bash splits HOST:PORT into three words. Join them again.
  local all=() i n=0 word
  for ((i = 0; i <= COMP_CWORD; ++i)); do
    word=${COMP_WORDS[i]}
    if ((n > 0)) && [[ $word == : || ${all[n - 1]} == *: ]]; then
      all[n - 1]+=$word
    else
      all[n++]=$word
    fi
  done
  word=${all[n - 1]}
  local commands='new run status doctor top call schema state trace backup restore rolling-restart resume
    waits unlock drop-calls recover declare-lost remove-node actors files certs completion help
    subscribers unsubscribe runs dead-letters confirm-clock'
  if ((n == 2)); then
    COMPREPLY=($(compgen -W "$commands" -- "$word"))
    return
  fi
  if [[ ${all[1]} == new ]]; then
    COMPREPLY=($(compgen -d -- "$word"))
    return
  fi
  if [[ ${all[1]} == run ]]; then
    if [[ $word == -* ]]; then
      COMPREPLY=($(compgen -W "$(troupe run --help | sed -n 's/^  \(--[a-z-]*\).*/\1/p')" -- "$word"))
    else
      compopt -o default 2>/dev/null  # File names.
    fi
    return
  fi
  local words=() access=()
  for ((i = 2; i < n - 1; ++i)); do
    case ${all[i]} in
      --nodes | --cluster | --certs) access+=("${all[i]}" "${all[i + 1]}"); ((++i)) ;;
      --token | --timeout | --replicas | --where | --after | --limit) ((++i)) ;;
      -*) ;;
      *) words+=("${all[i]}") ;;
    esac
  done
  if [[ $word == -* ]]; then
    COMPREPLY=($(compgen -W "$(troupe help "${all[1]}" 2>/dev/null | sed -n 's/^  \(--[a-z-]*\).*/\1/p')" -- "$word"))
    return
  fi
  case ${all[1]}:${#words[@]} in
    actors:0) COMPREPLY=($(compgen -W 'ls count rm workflows' -- "$word")) ;;
    certs:0) COMPREPLY=($(compgen -d -W 'revoke rotate' -- "$word")) ;;
    files:0) COMPREPLY=($(compgen -W 'put get ls rm' -- "$word")) ;;
    files:*)
      if [[ ${words[0]}:${#words[@]} == put:1 || ${words[0]}:${#words[@]} == get:2 ]]; then
        compopt -o default 2>/dev/null  # Local file names.
      else
        mapfile -t COMPREPLY < <(troupe files ls "$word" "${access[@]}" 2>/dev/null | cut -c39-)
      fi ;;
    schema:0 | actors:1)
      COMPREPLY=($(compgen -W "$(troupe schema "${access[@]}" 2>/dev/null)" -- "$word")) ;;
    call:0 | state:0 | resume:0)
      compopt -o nospace 2>/dev/null
      COMPREPLY=($(compgen -S / -W "$(troupe schema "${access[@]}" 2>/dev/null)" -- "$word")) ;;
    call:1)
      COMPREPLY=($(compgen -W "$(troupe schema "${words[0]%%/*}" "${access[@]}" 2>/dev/null |
        sed -n '/^interface/,/^}/s/^  \([A-Za-z0-9]*\) @.*/\1/p')" -- "$word")) ;;
  esac
}
complete -F _troupe troupe
)bash";

}  // namespace

std::string CompletionFor(const std::string& shell) {
  if (shell == "bash") return kBash;
  // zsh can run the completion functions of bash.
  if (shell == "zsh") return std::string("autoload -U +X bashcompinit && bashcompinit\n") + kBash;
  return "";
}

}  // namespace troupe
