// RankRun: runs the function of one rank in one epoch of a team, on the rank's own thread.
//
// Rank (rank.h) is its public face. The team service (team_service.h) starts the thread, and learns
// through RankEvents what the rank does.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "troupe/compute/node/compute_loop.h"
#include "troupe/compute/program.h"
#include "troupe/compute/teams/collectives.h"
#include "troupe/compute/teams/messenger.h"
#include "troupe/compute/teams/rank_events.h"
#include "troupe/compute/teams/team_state.h"

namespace troupe {

// All that the thread of a rank needs.
struct RankSetup {
  std::string name;                       // Of the team.
  std::shared_ptr<const TeamState> team;  // As it was when the epoch began.
  uint32_t rank;
  Id128 cluster;
  absl::Duration poll;
  RankFunction function;
  NodeAccess node;
  std::weak_ptr<RankEvents> events;
};

// Owns the thread of a rank. For the compute thread. The destructor stops the rank.
class RankThread {
 public:
  RankThread(Machine& machine, RankSetup setup);
  ~RankThread() noexcept {}

  void OnArrival(BulkArrival arrival);  // Takes one connection from each other rank.
  void OnStepSaved(uint64_t step);      // All ranks' parts of this step are stored.

 private:
  // Only the rank's thread uses the pointer. The thread sets it before it first waits.
  std::shared_ptr<RankRun*> run_ = std::make_shared<RankRun*>();
  std::vector<bool> arrived_;  // For each rank: true if a connection from it has arrived.
  kj::Own<ThreadHandle> thread_;
};

class RankRun {
 public:
  RankRun(BlockingThread& thread, const RankSetup& setup);
  ~RankRun();

  // Runs the function, and then serves the rank's connections until the thread is stopped.
  void Run();
  void OnStepSaved(uint64_t step);

  // Rank::Save(), Rank::Restore() and the others call these functions. rank.h describes them.
  void Save(uint64_t step, std::initializer_list<Input> data);
  std::optional<uint64_t> Restore(std::initializer_list<RestoreTarget> data);
  void SetResult(std::string text);
  Client& client();
  Blobs blobs() { return setup.node.BlobsFor(thread.inbox()); }

  BlockingThread& thread;
  const RankSetup& setup;
  Messenger messenger;
  Collectives collectives;

 private:
  template <typename Event>
  void Report(Event event);
  MessengerOptions OptionsOfMessenger();
  std::string WithRank(const std::string& error) const;

  std::optional<uint64_t> last_step_;   // The newest step that this rank has saved.
  std::optional<uint64_t> saved_step_;  // The newest step that all ranks have saved.
  std::string result_;
  std::unique_ptr<Client> client_;  // Null before its first use.
};

}  // namespace troupe
