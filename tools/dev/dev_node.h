// DevNode: one node of `troupe dev`, whose process is started again whenever it ends.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "dev_builds.h"
#include "dev_folder.h"
#include "dev_log.h"
#include "dev_options.h"
#include "troupe/runtime/os/child_process.h"

namespace troupe {

// Returns the user's flags for the node with this number, which counts from 1.
std::vector<std::string> UserFlagsOfNode(const DevOptions& options, int number);

class DevNode {
 public:
  struct Ending {
    SharedDevBuild build;
    std::string how;  // Such as "got SIGSEGV".
    enum class Cause : uint8_t {
      kKill,   // A signal from outside, which says nothing about the build.
      kCrash,  // Any other signal.
      kExit,   // The program has exited, or could not be started.
    } cause;
  };

  DevNode(const DevOptions& options, const DevFolder& folder, const DevLog& log, int number);
  ~DevNode() { Kill(); }

  const std::string& name() const { return name_; }
  bool runs() const { return process_ != nullptr; }
  const SharedDevBuild& build() const { return build_; }  // That of the newest process.

  // Call it regularly. If the process has ended, returns how. A later call starts `wanted`.
  std::optional<Ending> Keep(const SharedDevBuild& wanted, absl::Time now);
  // Says that the process has ended, and when the next one starts.
  void Report(const Ending& ending) const;
  void AskToEnd() const;
  bool HasEnded() const { return !runs() || process_->ended(); }
  int Kill();  // Returns the status of the process, as waitpid() does.

 private:
  std::optional<Ending> Start(const SharedDevBuild& build, absl::Time now);

  const DevLog& log_;
  const std::string name_;
  const std::filesystem::path pid_file_;
  std::vector<std::string> flags_;
  SharedDevBuild build_;
  std::unique_ptr<ChildProcess> process_;
  absl::Time started_, ended_;
  absl::Duration pause_;  // Between the last end and the next start of the same build.
};

}  // namespace troupe
