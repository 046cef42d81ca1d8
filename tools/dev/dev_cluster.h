// DevCluster: the three nodes of `troupe dev`, and the way of each new build onto them.
//
// An update takes the steps of docs/guide/updates.md, by the same commands: `troupe backup`, the
// program's --check-backup, and `troupe rolling-restart`. They run as child processes, so that the
// nodes are restarted and Ctrl-C is noticed during each wait.
//
// Blocks, and is for the main thread.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "dev_builds.h"
#include "dev_folder.h"
#include "dev_log.h"
#include "dev_node.h"
#include "dev_options.h"
#include "dev_process.h"

namespace troupe {

class DevCluster {
 public:
  // Throws kj::Exception if the program is missing, or if the folder or a port is in use.
  explicit DevCluster(const DevOptions& options);

  // Returns when the user has stopped it. Throws kj::Exception if a node exits before the cluster
  // has first been up, since a mistake in the command line is then likely.
  void Run();

 private:
  struct Stopped {};  // Tick() throws it to end whichever wait is under way.
  // Says why a step has failed. Empty if it has not.
  using Trouble = std::optional<std::string>;
  using Condition = std::function<bool()>;

  void Serve();
  void Update(const SharedDevBuild& build);
  Trouble Check(const DevBuild& build, int backup);
  void TryOnFirstNode(const SharedDevBuild& build);
  void RestartInTurn();
  Trouble Restart(const DevNode& node);
  void RestartTogether(const SharedDevBuild& build);
  void AwaitWholeCluster();
  bool EndNodes();  // Returns false if a signal has cut the wait short. The nodes end anyway.

  // Waits for a moment, restarts the nodes that have ended, and looks for a new build.
  void Tick();
  void OnEnded(const DevNode& node, const DevNode::Ending& ending);
  // Ticks until `done`. During a long wait, says from time to time that it waits for `what`.
  void Await(const std::function<std::string()>& what, const Condition& done);
  // Runs a command to its end, or until `gives_up`.
  Trouble RunToEnd(const std::string& what, const std::vector<std::string>& command,
                   DevStreams streams, const Condition& gives_up);
  // Runs a command of `troupe` against the nodes. Its messages show only in the Trouble.
  // They include its standard output if `output` is -1.
  Trouble RunTroupe(const std::string& what, std::vector<std::string> arguments, int output,
                    const Condition& gives_up);
  Trouble AskNodes() const;  // Empty if all nodes are up with all their replicas.

  const DevOptions& options_;
  DevFolder folder_;
  DevLog log_;
  DevBuilds builds_;
  SharedDevBuild wanted_;    // The build with which nodes start.
  SharedDevBuild fallback_;  // The former build, while `wanted_` is tried on the first node.
  SharedDevBuild next_;      // The newest build, if it has not been checked yet.
  std::deque<DevNode> nodes_;
  bool has_been_up_ = false;
};

}  // namespace troupe
