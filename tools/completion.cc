#include "completion.h"

#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"

namespace troupe {
namespace {

// The script gets the names of types and methods from the cluster, by running `troupe schema`. It
// passes on those flags of the command line that say how to reach the cluster. CompletionFor()
// fills in {commands}, {branches of modules} and {actors verbs}.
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
  local commands='{commands}'
  if ((n == 2)); then
    COMPREPLY=($(compgen -W "$commands" -- "$word"))
    return
  fi
  if [[ ${all[1]} == new ]]; then
    COMPREPLY=($(compgen -d -- "$word"))
    return
  fi
  local words=() access=()
  for ((i = 2; i < n - 1; ++i)); do
    case ${all[i]} in
      --nodes | --cluster | --certs) access+=("${all[i]}" "${all[i + 1]}"); ((++i)) ;;
      --token | --timeout | --replicas | --where | --after | --limit | --status | --from | --since | --until) ((++i)) ;;
      --key | --map | --ignore | --default | --pad | --as-is | --encoding | --separator | --decimal | --dates) ((++i)) ;;
      --time-zone | --duration-unit | --calls | --dir | --resend | --assume-ran | --again | --version | --reason) ((++i)) ;;
      -*) ;;
      *) words+=("${all[i]}") ;;
    esac
  done
  if [[ $word == -* ]]; then
    COMPREPLY=($(compgen -W "$(troupe help "${all[1]}" 2>/dev/null | sed -n 's/^  \(--[a-z-]*\).*/\1/p')" -- "$word"))
    return
  fi
  case ${all[1]}:${#words[@]} in{branches of modules}
    actors:0) COMPREPLY=($(compgen -W 'ls count rm{actors verbs}' -- "$word")) ;;
    certs:0) COMPREPLY=($(compgen -d -W 'revoke rotate' -- "$word")) ;;
    schema:0 | actors:1 | find:0 | indexes:0)
      COMPREPLY=($(compgen -W "$(troupe schema "${access[@]}" 2>/dev/null)" -- "$word")) ;;
    call:0 | state:0 | show:0 | patch:0 | resume:0 | history:0)
      compopt -o nospace 2>/dev/null
      COMPREPLY=($(compgen -S / -W "$(troupe schema "${access[@]}" 2>/dev/null)" -- "$word")) ;;
    find:1)
      COMPREPLY=($(compgen -W "$(troupe indexes "${words[0]}" "${access[@]}" 2>/dev/null | cut -d' ' -f2)" -- "$word")) ;;
    call:1)
      COMPREPLY=($(compgen -W "$(troupe schema "${words[0]%%/*}" "${access[@]}" 2>/dev/null |
        sed -n '/^interface/,/^}/s/^  \([A-Za-z0-9]*\) @.*/\1/p')" -- "$word")) ;;
  esac
}
complete -F _troupe troupe
)bash";

}  // namespace

std::string CompletionFor(const std::string& shell, const std::vector<std::string>& commands,
                          const ModuleCommands& modules) {
  const std::string script =
      absl::StrReplaceAll(kBash, {{"{commands}", absl::StrJoin(commands, " ")},
                                  {"{branches of modules}", modules.completion},
                                  {"{actors verbs}", modules.print_workflows ? " workflows" : ""}});
  if (shell == "bash") return script;
  // zsh can run the completion functions of bash.
  if (shell == "zsh") return "autoload -U +X bashcompinit && bashcompinit\n" + script;
  return "";
}

}  // namespace troupe
