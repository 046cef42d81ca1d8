// RankKeeper: does what one rank needs from its node in one epoch. It has a thread of its own, on
// which it either watches the rank's process (rank_process.h) or runs the rank (thread_host.h).
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "troupe/compute/node/compute_loop.h"
#include "troupe/compute/program.h"
#include "troupe/compute/ranks/node_channel.h"
#include "troupe/compute/teams/rank_events.h"
#include "troupe/compute/teams/team_state.h"

namespace troupe {

struct RankSetup {
  std::string name;                       // Of the team.
  std::shared_ptr<const TeamState> team;  // As it was when the epoch began.
  uint32_t rank;
  std::string function;  // The name of `code`.
  RankCode code;
  NodeAccess node;
  std::weak_ptr<RankEvents> events;
};

class RankKeeper {
 public:
  RankKeeper(BlockingThread& thread, const RankSetup& setup, Welcome welcome)
      : thread_(thread), setup_(setup), welcome_(std::move(welcome)) {}
  virtual ~RankKeeper() noexcept {}

  virtual void Run() = 0;  // Returns when the rank has ended. An exception is the rank's error.
  virtual void OnStepSaved(uint64_t step) = 0;
  virtual void OnNotice() {}
  virtual void OnFenced(const std::string&) {}
  void TellNode(RankReport report, const std::string& text);

 protected:
  void Post(std::function<void(RankEvents&, uint32_t rank)> event);
  std::string WithRank(const std::string& error) const;
  Blobs blobs() { return setup_.node.BlobsFor(thread_.inbox()); }
  SharedBytes Load();

  BlockingThread& thread_;
  const RankSetup& setup_;
  Welcome welcome_;
};

// Owns the thread of a keeper. For the compute thread. The destructor stops the rank.
class RankThread {
 public:
  RankThread(Machine& machine, RankSetup setup);
  ~RankThread() noexcept {}

  void OnFenced(std::string bytes);  // See RankEvents::OnFence().
  void OnStepSaved(uint64_t step);   // All ranks' parts of this step are stored.
  void OnNotice();                   // See TeamState::has_notice.

 private:
  // Only the keeper's thread uses the pointer. The thread sets it before it first waits.
  std::shared_ptr<RankKeeper*> keeper_ = std::make_shared<RankKeeper*>();
  kj::Own<ThreadHandle> thread_;
};

}  // namespace troupe
