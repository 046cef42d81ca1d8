// Collectives: the operations in which all ranks of a team take part, built on a Messenger.
//
// Reductions always combine the data of neighbouring ranks, the lower ranks first. So an operation
// need not be commutative, and the result depends only on the number of ranks. The callers have
// checked the arguments. Threads: only the rank's thread.
//
// Source: Thakur, Rabenseifner and Gropp, "Optimization of collective communication operations in
// MPICH", 2005. The barrier: Hensgen, Finkel and Manber, "Two algorithms for barrier
// synchronization", 1988.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "troupe/compute/rank_data.h"
#include "troupe/compute/ranks/messenger.h"

namespace troupe {

enum class Collective : int32_t {
  kBarrier,
  kBroadcast,
  kScatter,
  kGather,
  kAllGather,
  kAllToAll,
  kReduce,
  kAllReduce,
  kReduceScatter,
  kScan
};

class Collectives {
 public:
  using Bytes = std::span<std::byte>;
  using ConstBytes = std::span<const std::byte>;
  // Part i of some data has the bytes from offsets[i] to offsets[i + 1].
  using Offsets = std::vector<size_t>;

  explicit Collectives(Messenger& messenger)
      : messenger_(messenger), me_(messenger.index()), ranks_(messenger.size()) {}

  void Barrier();
  void Broadcast(Bytes data, int root, Collective tag = Collective::kBroadcast);
  void Scatter(ConstBytes all, const Offsets& offsets, Bytes mine, int root);
  void Gather(ConstBytes mine, Bytes all, const Offsets& offsets, int root,
              Collective tag = Collective::kGather);
  void AllGather(ConstBytes mine, Bytes all, const Offsets& offsets);
  void AllToAll(ConstBytes send, const Offsets& send_offsets, Bytes receive,
                const Offsets& receive_offsets, Collective tag = Collective::kAllToAll);
  void Reduce(Bytes data, const Reduction& reduction, int root);
  void AllReduce(Bytes data, const Reduction& reduction);
  void ReduceScatter(ConstBytes all, const Offsets& offsets, Bytes mine,
                     const Reduction& reduction);
  void Scan(Bytes data, const Reduction& reduction);

 private:
  // The hypercube on which AllReduce() runs. Its size is the number of ranks, rounded down to a
  // power of two.
  struct Cube;
  struct alignas(64) Line {
    std::byte bytes[64];
  };

  void Send(int to, ConstBytes data, Collective tag);
  void Receive(int from, Bytes data, Collective tag);
  void Exchange(int to, ConstBytes send, int from, Bytes receive, Collective tag);
  // Combines `theirs` of the rank `other` into `mine`.
  void Combine(Bytes mine, int other, ConstBytes theirs, const Reduction& reduction) const;
  void AllReduceByHalving(Bytes data, const Reduction& reduction, const Cube& cube, int distance);
  // Returns memory that is valid until the next call.
  Bytes Scratch(size_t size);

  Messenger& messenger_;
  const int me_;
  const int ranks_;
  std::vector<Line> scratch_;
};

}  // namespace troupe
