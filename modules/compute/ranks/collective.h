// Collective: an operation in which all ranks of a group take part, built on a Messenger.
//
// A function such as Barrier() only writes down the steps of this rank. Run() then takes them all,
// or Advance() takes them without waiting. An object that is used again allocates nothing.
//
// Reductions always combine the data of neighbouring ranks, the lower ranks first. So an operation
// need not be commutative, and the result depends only on the number of ranks. The callers have
// checked the arguments. Errors: RankError.
//
// Source: Thakur, Rabenseifner and Gropp, "Optimization of collective communication operations in
// MPICH", 2005. The barrier: Hensgen, Finkel and Manber, "Two algorithms for barrier
// synchronization", 1988. Steps: Hoefler and Lumsdaine, "Design, implementation, and usage of
// LibNBC", 2006.
#pragma once

#include "troupe/compute/ranks/messenger.h"

namespace troupe {

// Combines arrays element by element: out[i] = op(first[i], second[i]). `out` may be `first` or
// `second`.
struct Reduction {
  size_t element_bytes;
  std::function<void(const std::byte* first, const std::byte* second, MutableBytes out)> combine;
};

struct RankGroup {
  struct Member {
    int32_t rank;      // In the team.
    uint32_t context;  // The first of those in which this member receives.
  };
  static RankGroup OfAll(const Messenger& messenger, uint32_t context);

  std::vector<Member> members;
  int me = 0;  // An index of `members`, as are all ranks below.
};

class Collective {
 public:
  using Inputs = std::span<const ConstBytes>;  // A part for each rank.
  using Outputs = std::span<const MutableBytes>;

  // `lane` is added to the contexts of `group`, which must outlive this object. Collectives that
  // run in one lane at the same time need a `tag` each. Without one, ranks that call different
  // collectives get an error.
  Collective(Messenger& messenger, const RankGroup& group, uint32_t lane, int32_t tag = kAnyTag);

  // Data and reductions must live until the last step. A rank's input may be its output, except for
  // the other ranks' parts in AllToAll() and Neighbors().
  Collective& Barrier();
  Collective& Broadcast(MutableBytes data, int root);
  Collective& Scatter(Inputs all, MutableBytes mine, int root);
  Collective& Gather(ConstBytes mine, Outputs all, int root);
  Collective& AllGather(ConstBytes mine, Outputs all);
  Collective& AllToAll(Inputs send, Outputs receive);
  // Has a part for each of the given ranks. Skips negative ranks.
  Collective& Neighbors(std::span<const int> to, Inputs send, std::span<const int> from,
                        Outputs receive);
  Collective& Reduce(ConstBytes in, MutableBytes out, const Reduction& reduction, int root);
  Collective& AllReduce(ConstBytes in, MutableBytes out, const Reduction& reduction);
  Collective& ReduceScatter(Inputs all, MutableBytes mine, const Reduction& reduction);
  Collective& Scan(ConstBytes in, MutableBytes out, const Reduction& reduction);
  Collective& ExclusiveScan(ConstBytes in, MutableBytes out, const Reduction& reduction);

  // Lets outputs be larger than their messages, if the planned collective only moves data.
  void AllowShorterMessages() { allows_shorter_ = kind_ < kAllGather; }
  // Takes the steps that need no waiting. Returns the transfer to wait for, or null at the end.
  const Transfer* Advance();
  void Run() {
    while (const Transfer* awaited = Advance()) messenger_.Wait(*awaited);
  }

 private:
  enum Kind : int32_t {
    kBarrier,
    kBroadcast,
    kScatter,
    kGather,
    kAllToAll,
    kNeighbors,
    kAllGather,
    kReduce,
    kAllReduce,
    kReduceScatter,
    kScan,
    kExclusiveScan
  };
  struct Step {
    enum { kSend, kReceive, kWait, kCopy, kCombine } action;
    int rank = 0;
    ConstBytes in = {};
    MutableBytes out = {};
    const std::byte* second = nullptr;
  };
  struct Started {
    Transfer transfer;
    const Step* step;
  };
  struct Cube;
  struct alignas(64) Line {
    std::byte bytes[64];
  };

  // ---- Planning
  void Begin(Kind kind, const Reduction* reduction = nullptr);
  Collective& Send(int to, ConstBytes data);
  Collective& Receive(int from, MutableBytes data);
  Collective& Wait();  // For all sends and receives so far.
  Collective& Copy(ConstBytes from, MutableBytes to);
  // Combines `mine` with `theirs` of the rank `other`. Returns `out`.
  ConstBytes Combine(ConstBytes mine, int other, ConstBytes theirs, MutableBytes out);
  MutableBytes Scratch(size_t size);  // Each plan may call it once.
  int Around(int distance) const { return (me_ + distance + ranks_) % ranks_; }
  Collective& AllGatherByDoubling(Outputs all, size_t total);
  void AllReduceByHalving(ConstBytes in, MutableBytes out, MutableBytes scratch, int distance);
  Collective& ScanFrom(int first, ConstBytes in, MutableBytes out, MutableBytes scratch);

  // ---- Running
  void Start(const Step& step);
  void Check(const Arrival& arrival, size_t expected);

  Messenger& messenger_;
  const RankGroup& group_;
  const int me_, ranks_;
  const uint32_t lane_;
  const int32_t tag_;

  Kind kind_ = kBarrier;
  bool allows_shorter_ = false;
  const Reduction* reduction_ = nullptr;
  std::vector<Step> steps_;
  size_t next_ = 0;
  std::unique_ptr<Line[]> scratch_;
  size_t scratch_bytes_ = 0;
  std::vector<std::unique_ptr<Started>> transfers_;  // Open are those from `done_` to `started_`.
  size_t done_ = 0, started_ = 0;
};

}  // namespace troupe
