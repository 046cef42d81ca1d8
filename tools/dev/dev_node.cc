#include "dev_node.h"

#include <sys/wait.h>

#include <algorithm>
#include <csignal>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "dev_process.h"
#include "dev_terminal.h"

namespace troupe {
namespace {

// Long enough to see the cluster work without the node.
constexpr absl::Duration kFirstPause = absl::Seconds(2);
// The pause doubles up to this while a node fails again within the same time, so that its log does
// not flood the terminal.
constexpr absl::Duration kLongestPause = absl::Seconds(16);

}  // namespace

std::vector<std::string> UserFlagsOfNode(const DevOptions& options, int number) {
  std::vector<std::string> flags = options.node_flags;
  for (std::string& flag : flags) absl::StrReplaceAll({{"{n}", absl::StrCat(number)}}, &flag);
  return flags;
}

DevNode::DevNode(const DevOptions& options, const DevFolder& folder, const DevLog& log, int number)
    : log_(log),
      name_(absl::StrCat("n", number)),
      pid_file_(folder.PidFileOf(name_)),
      flags_{"--name",     name_,
             "--cluster",  options.cluster_name,
             "--listen",   options.addresses[number - 1],
             "--join",     absl::StrJoin(options.addresses, ","),
             "--data-dir", folder.DataOf(name_)} {
  std::ranges::copy(UserFlagsOfNode(options, number), std::back_inserter(flags_));
}

std::optional<DevNode::Ending> DevNode::Keep(const SharedDevBuild& wanted, absl::Time now) {
  if (!runs())
    return wanted != build_ || now >= ended_ + pause_ ? Start(wanted, now) : std::nullopt;
  if (!process_->ended()) return std::nullopt;
  const int status = Kill();
  const bool fails_again = status != 0 && !WasKilled(status) && now < started_ + kLongestPause;
  pause_ = fails_again ? std::clamp(2 * pause_, kFirstPause, kLongestPause) : kFirstPause;
  ended_ = now;
  if (status == 0 && wanted != build_) return std::nullopt;  // It makes room for the new build.
  return Ending{build_, HowItEnded(status),
                WasKilled(status)     ? Ending::Cause::kKill
                : WIFSIGNALED(status) ? Ending::Cause::kCrash
                                      : Ending::Cause::kExit};
}

void DevNode::Report(const Ending& ending) const {
  SayAsDev(absl::StrCat(name_, " ", ending.how, "; it starts again in ",
                        absl::ToInt64Seconds(pause_), " s"));
}

void DevNode::AskToEnd() const {
  if (runs()) ::kill(-process_->pid(), SIGTERM);  // The group, for a node behind a script.
}

std::optional<DevNode::Ending> DevNode::Start(const SharedDevBuild& build, absl::Time now) {
  if (build != build_) pause_ = absl::ZeroDuration();
  build_ = build;
  started_ = now;
  std::vector<std::string> command = flags_;
  command.insert(command.begin(), build->copy);
  // The standard output stays a terminal, so that the user's own lines are not buffered.
  auto process = StartDevProcess(command, {.errors = log_.fd()});
  if (!process.ok()) {
    ended_ = now;
    pause_ = kLongestPause;
    return Ending{build, absl::StrCat("has failed: ", process.status().message()),
                  Ending::Cause::kExit};
  }
  process_ = *std::move(process);
  std::ofstream(pid_file_) << process_->pid() << "\n";
  SayAsDev(absl::StrCat(name_, " starts with ", build->name, ", as process ", process_->pid()));
  return std::nullopt;
}

int DevNode::Kill() {
  std::error_code ignored;
  std::filesystem::remove(pid_file_, ignored);  // Before another process can get that id.
  return runs() ? std::exchange(process_, nullptr)->End() : 0;
}

}  // namespace troupe
