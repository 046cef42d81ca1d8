#include "run_mpirun_flags.h"

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "troupe/actors/names/setting_values.h"

namespace troupe {
namespace {

struct MpirunFlag {
  const char* names;  // Each may have one dash or two.
  size_t values;
  const char* ours;              // Empty if the flag is ignored.
  const char* advice = nullptr;  // Set if the flag is refused.
};

constexpr char kPlacingAdvice[] = "place the ranks with --hosts or --ppn";
constexpr MpirunFlag kMpirunFlags[] = {
    {"n np c", 1, "--ranks"},
    {"H host hosts", 1, "--hosts"},
    {"f hostfile machinefile machine", 1, "--hostfile"},
    {"N ppn npernode perhost", 1, "--ppn"},
    {"pernode", 0, "--ppn=1"},
    {"wd wdir", 1, "--wdir"},
    {"x", 1, "--env"},
    {"genv env", 2, "--env"},
    {"q", 0, "--quiet"},
    {"oversubscribe allow-run-as-root use-hwthread-cpus report-bindings bind-to-core", 0, ""},
    {"bind-to map-by prefix", 1, ""},
    {"mca gmca", 2, "--env"},
    {"rankfile rf rank-by bynode nolocal npersocket", 0, "", kPlacingAdvice},
    {"tag-output prepend-rank l output-filename", 0, "", "the ranks' output is passed on as it is"},
    {"stdin", 0, "", "rank 0 gets the standard input"},
    {"timeout", 0, "", "use `timeout SECONDS troupe run`"},
    {"genvall envall genvlist envlist", 0, "", "name each variable with --env"},
    {"app configfile", 0, "", "all ranks run the same command"}};

const MpirunFlag* FindMpirunFlag(const std::string& flag) {
  if (!flag.starts_with('-') || flag == "--env") return nullptr;  // Our own --env has one value.
  const std::string name = absl::StrCat(" ", flag.substr(flag.starts_with("--") ? 2 : 1), " ");
  const auto found = std::ranges::find_if(kMpirunFlags, [&name](const MpirunFlag& known) {
    return absl::StrContains(absl::StrCat(" ", known.names, " "), name);
  });
  return found == std::end(kMpirunFlags) ? nullptr : found;
}

absl::Status NoSuchMpirunFlag(const std::string& flag, const char* advice) {
  return absl::InvalidArgumentError(absl::StrCat(flag, " of mpirun is not supported: ", advice));
}

// A mapping within a machine is only tuning, but one across machines is not.
absl::Status TranslateMapping(const std::string& mapping, std::deque<std::string>& words) {
  const std::vector<std::string> parts = absl::StrSplit(absl::AsciiStrToLower(mapping), ':');
  if (parts[0] == "ppr" && parts.size() > 2 && parts[2] == "node") {
    words.push_front("--ppn=" + parts[1]);
  } else if (parts[0] == "ppr" || parts[0] == "node" || parts[0] == "seq") {
    return NoSuchMpirunFlag("--map-by " + mapping, kPlacingAdvice);
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status TranslateMpirunFlag(std::deque<std::string>& words) {
  if (words.empty()) return absl::OkStatus();
  std::string word = words.front();
  if (word.starts_with("-n") && CountWithin(word.substr(2), 0, UINT64_MAX)) word.insert(2, 1, '=');
  std::vector<std::string> parts = absl::StrSplit(word, absl::MaxSplits('=', 1));
  const std::string name = parts.front();
  const MpirunFlag* const flag = FindMpirunFlag(name);
  if (flag == nullptr) return absl::OkStatus();
  if (flag->advice != nullptr) return NoSuchMpirunFlag(name, flag->advice);
  // Of two values, the first may hold both, as in -genv A=1.
  const auto complete = [&] {
    return parts.size() > flag->values || absl::StrContains(parts.back(), '=');
  };
  for (words.pop_front(); !words.empty() && !complete(); words.pop_front()) {
    parts.push_back(words.front());
  }
  parts.front() = flag->ours;
  if (name.ends_with("mca") && parts.size() > 1) parts[1].insert(0, "OMPI_MCA_");
  if (!parts.front().empty()) {
    words.push_front(absl::StrJoin(parts, "="));
    return absl::OkStatus();
  }
  const auto mapped =
      name.ends_with("map-by") ? TranslateMapping(parts.back(), words) : absl::OkStatus();
  return mapped.ok() ? TranslateMpirunFlag(words) : mapped;
}

}  // namespace troupe
