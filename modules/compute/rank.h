// Preview: the module compute may change its API in a later release.
//
// Rank: one of the processes of a team. It saves steps, calls actors, and uses blobs.
//
//   void Heat(troupe::Rank& me) {
//     std::vector<double> cells(...);  // This rank's part of the plate.
//     for (uint64_t step = me.Restore(cells).value_or(0); step < kSteps; ++step) {
//       Relax(cells);
//       if (step % 50 == 49) me.Save(step + 1, cells);
//     }
//   }
//
// Ranks exchange messages through the MPICH or Open MPI that the program links. MPI is initialized
// when the function begins, and the function calls neither MPI_Init() nor MPI_Finalize().
//
// If a node with ranks dies, the function ends at all ranks, and starts again at all ranks.
// Restore() then returns the newest step that all ranks have saved. No rank ever receives a message
// of the earlier run. See modules/compute/docs/teams.md.
//
// In the simulator, and in a node without Program::Run(), a rank is a thread, and cannot use mpi.h.
// To end it, a call of Rank throws ThreadStopped (blocking_thread.h), which a `catch (...)` must
// throw again.
//
// Errors: a wrong argument, and a wait longer than TeamOptions::wait_limit, throw RankError. If the
// function throws any exception, the team fails.
//
// Threads: only the rank's own thread may use its Rank.
//
// Source: Chakraborty et al., "EReinit: scalable and efficient fault-tolerance for
// bulk-synchronous MPI applications", 2018.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <vector>

#include "troupe/compute/blobs.h"
#include "troupe/compute/rank_data.h"
#include "troupe/runtime/blocking_thread.h"

namespace troupe {

class Client;
class RankRun;

class Rank {
 public:
  explicit Rank(RankRun& run) : run_(run) {}
  Rank(const Rank&) = delete;
  Rank& operator=(const Rank&) = delete;

  int index() const;  // From 0 to size() - 1.
  int size() const;
  const std::string& team() const;  // The name of the team.
  const std::vector<std::string>& arguments() const;
  // Returns how often the team has started again: 0 in its first run.
  int restarts() const;

  // ---- Checkpoints
  // The data is any object that can be copied as bytes, such as a double or a plain struct, or a
  // contiguous range of such objects. A rank with an output directory uses the calls of
  // troupe_checkpoints.h instead.

  // Saves a step: copies the data, and returns. Several nodes store it in the background.
  // All ranks must save the same steps, with rising numbers, and every message that was sent before
  // Save() must have been received before Save(). Save() first waits until the previous step of all
  // ranks is stored. Saving the restored step again, with the same data, does nothing. Flushes
  // the streams of <cstdio>, but no std::ofstream.
  template <typename... Data>
  void Save(uint64_t step, const Data&... data) {
    SaveBytes(step, {Input(data)...});
  }
  // Returns the newest step that all ranks had saved when this run began, and puts this rank's data
  // of that step into `data`. Returns nothing, and changes nothing, if no step was saved. Resizes
  // each std::vector and std::string. Other data must have the size that was saved.
  template <typename... Data>
  std::optional<uint64_t> Restore(Data&&... data) {
    return RestoreBytes({RestoreTarget(data)...});
  }

  // ---- The rest of the cluster

  // Sets this rank's result, a text of at most 4 KiB. Team::Wait() returns the results of the run
  // that has finished, and `troupe run` prints them. So a result appears once, even after a
  // restart.
  void SetResult(std::string text);
  // Return a client and blobs for this thread. After a restart, the rank makes the same calls again
  // to actors, and the actors run them again.
  Client& client();
  Blobs blobs();
  // Waits for a task, such as a call to an actor, and returns its value or throws its error.
  template <typename Awaitable>
  auto Wait(Awaitable task) {
    return thread().Wait(kj::mv(task));
  }
  void Sleep(absl::Duration time);  // Takes virtual time in the simulator.
  BlockingThread& thread();

 private:
  friend class RankRun;
  void SaveBytes(uint64_t step, std::initializer_list<Input> data);
  std::optional<uint64_t> RestoreBytes(std::initializer_list<RestoreTarget> data);

  RankRun& run_;
};

}  // namespace troupe
