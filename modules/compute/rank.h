// Rank: one of the processes of a team. Ranks exchange messages, and survive the death of a node.
//
//   void Heat(troupe::Rank& me) {
//     std::vector<double> cells(...);                 // This rank's part of the plate.
//     for (uint64_t step = me.Restore(cells).value_or(0); step < kSteps; ++step) {
//       me.Exchange(me.index() - 1, top, above);      // Sends one row, and receives another.
//       me.Exchange(me.index() + 1, bottom, below);
//       double change = Relax(cells);
//       me.AllReduce(change, troupe::kMax);
//       if (step % 50 == 49) me.Save(step + 1, cells);
//     }
//   }
//
// If a node with ranks dies, the function ends at all ranks, and starts again at all ranks.
// Restore() then returns the newest step that all ranks have saved. No rank ever receives a message
// of the earlier run. See docs/guide/teams.md.
//
// In the simulator, and in a node without Program::Run(), a rank is a thread. To end it, a call of
// Rank throws ThreadStopped (blocking_thread.h), which a `catch (...)` must throw again.
//
// Data: the functions take any object that can be copied as bytes, such as a double or a plain
// struct, or a contiguous range of such objects, such as a std::vector or a std::span. They never
// resize a range. Counts are numbers of elements.
//
// Errors: a wrong argument, a message of the wrong size, and a wait longer than
// TeamOptions::wait_limit throw RankError. If the function throws any exception, the team fails.
//
// Threads: only the rank's own thread may use its Rank. Messages move only while that thread waits
// for other ranks, or tests a Request.
//
// Sources: the operations are those of the MPI standard. The recovery is that of Reinit
// (Chakraborty et al., "EReinit: scalable and efficient fault-tolerance for bulk-synchronous MPI
// applications", 2018).
#pragma once

#include <cstdint>
#include <initializer_list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "troupe/compute/blobs.h"
#include "troupe/compute/rank_data.h"
#include "troupe/runtime/blocking_thread.h"

namespace troupe {

class Client;
class RankRun;
class Transfer;

// A send or receive that is under way. Its data must not be used until Wait() has returned. If a
// Request is destroyed before its transfer is complete, the rank fails at its next call.
class [[nodiscard]] Request {
 public:
  Request();  // A request that is complete.
  Request(Request&& other) noexcept;
  Request& operator=(Request&& other) noexcept;
  ~Request();

  void Wait();
  bool Test();  // Moves messages on, and returns true if the transfer is complete. Does not wait.

 private:
  friend class Rank;
  Request(RankRun& run, size_t bytes);
  RankRun* run_ = nullptr;
  size_t bytes_ = 0;
  std::unique_ptr<Transfer> transfer_;
};

class Rank {
 public:
  using Counts = std::span<const size_t>;  // One count for each rank.

  explicit Rank(RankRun& run) : run_(run) {}
  Rank(const Rank&) = delete;
  Rank& operator=(const Rank&) = delete;

  int index() const;  // From 0 to size() - 1.
  int size() const;
  const std::string& team() const;  // The name of the team.
  const std::vector<std::string>& arguments() const;
  // Returns how often the team has started again: 0 in its first run.
  int restarts() const;

  // ---- Messages between two ranks
  // A message goes to the receive that names its sender and its tag, which is a number from 0 up.
  // Messages with the same sender and tag arrive in order. The receive must have the size of the
  // message. A rank may send to itself. The ranks -1 and size() are the neighbours beyond the edge:
  // a transfer with one of them does nothing.

  // Returns when `data` may be changed again. A large message may wait for its receiver.
  void Send(int to, Input data, int tag = 0);
  void Receive(int from, Output data, int tag = 0);
  // Waits for the next message with this sender and tag, and returns its size in bytes. The message
  // stays until it is received.
  size_t Probe(int from, int tag = 0);
  // Send and receive at the same time, so that two ranks never wait for each other.
  void Exchange(int with, Input send, Output receive, int tag = 0) {
    Exchange(with, send, with, receive, tag);
  }
  void Exchange(int to, Input send, int from, Output receive, int tag = 0);
  Request StartSend(int to, Input data, int tag = 0);
  Request StartReceive(int from, Output data, int tag = 0);

  // ---- Collectives
  // All ranks must call the same collectives in the same order. `all` has the parts of all ranks,
  // in the order of the ranks. Without `counts`, all parts have the same size. Only the root needs
  // `all` and `counts` in Scatter() and Gather(). The data to send and to receive must not overlap,
  // but `mine` may be this rank's own part of `all`.

  void Barrier();
  void Broadcast(Output data, int root = 0);
  void Scatter(Input all, Output mine, int root = 0, Counts counts = {});
  void Gather(Input mine, Output all, int root = 0, Counts counts = {});
  void AllGather(Input mine, Output all, Counts counts = {});
  // Sends part i of `send` to rank i, and receives part i of `receive` from rank i.
  void AllToAll(Input send, Output receive, Counts send_counts = {}, Counts receive_counts = {});

  // The next four combine the data of the ranks, element by element. `op` is kSum, kProduct, kMin,
  // kMax, or any function of two elements that returns an element. `op` must be associative, but
  // need not be commutative: the element of the lower rank is always its first argument. The order
  // of the operations depends only on the number of ranks, so each run gives the same bits.

  // Replaces `data` of the root by the result. The data of the other ranks stays unchanged.
  template <typename Data, typename Op>
  void Reduce(Data&& data, Op op, int root = 0) {
    ReduceBytes(data, ReductionOf<Data>(op), root);
  }
  // Replaces `data` of all ranks by the result.
  template <typename Data, typename Op>
  void AllReduce(Data&& data, Op op) {
    AllReduceBytes(data, ReductionOf<Data>(op));
  }
  // Combines `all` of all ranks, and puts part i of the result into `mine` of rank i.
  template <typename Data, typename Op>
  void ReduceScatter(Input all, Data&& mine, Op op, Counts counts = {}) {
    ReduceScatterBytes(all, mine, ReductionOf<Data>(op), counts);
  }
  // Replaces `data` of rank i by the result for the ranks 0 to i.
  template <typename Data, typename Op>
  void Scan(Data&& data, Op op) {
    ScanBytes(data, ReductionOf<Data>(op));
  }

  // ---- Checkpoints

  // Saves a step: copies the data, and returns. Two nodes then store the copy in the background.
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
  void ReduceBytes(Output data, const Reduction& reduction, int root);
  void AllReduceBytes(Output data, const Reduction& reduction);
  void ReduceScatterBytes(Input all, Output mine, const Reduction& reduction, Counts counts);
  void ScanBytes(Output data, const Reduction& reduction);
  void SaveBytes(uint64_t step, std::initializer_list<Input> data);
  std::optional<uint64_t> RestoreBytes(std::initializer_list<RestoreTarget> data);

  RankRun& run_;
};

}  // namespace troupe
