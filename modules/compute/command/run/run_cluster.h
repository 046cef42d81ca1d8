// RunCluster: the nodes of one `troupe run`. Starts them, starts dead nodes again, and ends them.
//
// The Roster (run_roster.h) makes the decisions, and a keeper (run_keeper.h) controls each node.
//
// Threads: use it only on the event loop of its Host.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "run_input.h"
#include "run_keeper_link.h"
#include "run_plan.h"
#include "run_roster.h"
#include "troupe/actors/client.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/task.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

struct Console {
  void Say(const std::string& text) { errors.WriteLine("troupe: " + text); }
  SharedOutput output{1};
  SharedOutput errors{2};
};

class RunCluster {
 public:
  // `host`, the options and the console must outlive this object.
  RunCluster(Host& host, const RunOptions& options, RunPlan plan, Console& console);
  // Kills all nodes, and waits until their last output is printed.
  ~RunCluster() noexcept(false);

  // Starts the nodes, and resolves with the team to run when all have joined the cluster. If
  // somebody kills a node meanwhile, all nodes start again. Rejects with FAILED if a needed
  // machine or a node fails by itself or is too slow. A further call replaces the cluster and
  // client() by new ones, on the machines that answer.
  Task<TeamOptions> Start();

  // Passes the signal to the ranks that run now. Only a command gets signals, because the nodes of
  // a troupe::Program have other children, too.
  void SignalRanks(int signal);
  // The whole run has notice if the launcher, or every node, has got SIGTERM.
  void GiveNotice() { has_notice_ = true; }
  bool has_notice() const { return has_notice_; }
  bool formed() const { return formed_; }
  // Passes SIGTERM on, and resolves after a short grace. Then this object can only be destroyed.
  kj::Promise<void> Terminate();

  // Call the remaining functions only after Start() has resolved.
  Client& client() { return *client_; }
  const Roster& roster() const { return roster_; }
  // Call this often. Kills nodes that are paused, and returns why the cluster is lost, if it is.
  // Throws FAILED if the standard input or output has failed.
  std::optional<std::string> Check();
  // Sends SIGKILL to the node with this name. Does nothing, and returns false, if the node is no
  // member, or if a node that was killed before has not died yet.
  bool Kill(const std::string& name);
  size_t deaths() const { return deaths_; }  // Since Start() has resolved.
  // Returns a text about the latest death of a node, to be appended to an error message. Returns ""
  // if no node has died.
  std::string LastDeath() const;

 private:
  struct Node {
    bool idle() const { return ready && !started; }
    bool awaited() const { return link != nullptr && !ready; }

    std::unique_ptr<KeeperLink> link;  // Null while the node has no keeper.
    bool ready = false;                // True if the present keeper has reserved `address`.
    std::string address;
    int cores = 0;
    std::string pid;          // Empty while the node does not run.
    bool started = false;     // True from the order to start the node until the node's death.
    bool listens = false;     // True if the launcher has reached the port of the present process.
    bool resting = false;     // True from the node's death until its next start.
    bool wanted = false;      // True if the node is to start as soon as its keeper is ready.
    bool joined = false;      // True once the keeper was told that the present process is a member.
    bool killed = false;      // True between KillNode() and the notice of the death.
    bool has_notice = false;  // True if the present process or its keeper has got SIGTERM.
    std::string failure;      // Why the keeper has ended, in its own words.
  };

  enum class Cause : uint8_t { kKilled, kOwnFault };  // Of a death.

  Task<void> AwaitAll(std::function<bool(size_t)> done, std::string complaint);
  Task<void> AwaitListening(size_t node, absl::Time limit);
  Task<void> FormCluster();
  Task<void> EndNodes();
  Task<void> GatherFirstKeepers();
  void DoWithoutMissingNodes();
  Task<void> GatherSomeKeepers();
  Task<void> AwaitAtMost(absl::Duration time, std::function<bool()> done);
  void ReportNodes() const;
  std::vector<size_t> Founders() const;
  std::vector<std::string> FounderAddresses() const;

  // Returns a function with which other threads post events to the event loop.
  std::function<void(std::function<void()>)> Poster() const;
  void StartKeeper(size_t node);
  void StartNode(size_t node);
  void StopRestarts();
  void KillNode(size_t node, const char* why);
  void OnMessage(size_t node, const KeeperMessage& message);
  void OnInput(size_t node, const std::string& offset, const absl::StatusOr<std::string>& piece);
  void OnClosed(size_t node, int status, const std::string& why);
  void OnNotice(size_t node);
  void OnNodeEnded(size_t node, int status);
  void OnDeath(size_t node, const std::string& what, Cause cause = Cause::kOwnFault);
  void OnMap();
  std::string Named(size_t node) const;

  Host& host_;
  const RunOptions& options_;
  const RunPlan plan_;
  Console& console_;
  Roster roster_{std::vector<std::string>()};
  std::vector<Node> nodes_;
  TeamOptions team_;
  RunInput input_;
  std::string input_failure_;
  int clusters_ = 0;  // How many have formed so far.
  std::string cluster_name_ = "troupe";
  bool formed_ = false;
  bool has_notice_ = false;
  size_t deaths_ = 0;
  // The description and the cause of the latest death of a node. While the cluster is still
  // forming, they keep the first death, because that death makes the start fail.
  std::string last_death_;
  Cause last_cause_ = Cause::kOwnFault;
  // Expires with this object. Posted events that are still queued are then dropped.
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>();
  std::optional<Client> client_;
  std::optional<Tasks> restarts_;
};

}  // namespace troupe
