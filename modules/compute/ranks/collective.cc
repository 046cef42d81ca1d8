#include "troupe/compute/ranks/collective.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

const char* NameOfCollective(uint32_t kind) {
  static constexpr const char* kNames[] = {
      "Barrier",   "Broadcast", "Scatter",   "Gather",        "AllToAll", "Neighbors",
      "AllGather", "Reduce",    "AllReduce", "ReduceScatter", "Scan",     "ExclusiveScan"};
  return kind < std::size(kNames) ? kNames[kind] : "Unknown";
}

// Up to this size, the number of messages matters more than the number of bytes.
constexpr size_t kFewBytes = 64 << 10;

// Reductions handle large data in pieces, which stay in the processor's cache from their arrival
// until their result is sent. The last piece is always shorter than a full one, possibly empty. So
// if ranks pass data of different sizes, one of them receives a piece of an unexpected size.
size_t PieceBytes(const Reduction& reduction) {
  return std::max<size_t>((256 << 10) / reduction.element_bytes, 1) * reduction.element_bytes;
}

// Returns at most `size` bytes from `offset` on.
template <typename Bytes>
Bytes PieceOf(Bytes data, size_t offset, size_t size) {
  offset = std::min(offset, data.size());
  return data.subspan(offset, std::min(size, data.size() - offset));
}

}  // namespace

RankGroup RankGroup::OfAll(const Messenger& messenger, uint32_t context) {
  RankGroup group = {{}, messenger.index()};
  for (int rank = 0; rank < messenger.size(); ++rank) group.members.push_back({rank, context});
  return group;
}

Collective::Collective(Messenger& messenger, const RankGroup& group, uint32_t lane, int32_t tag)
    : messenger_(messenger),
      group_(group),
      me_(group.me),
      ranks_(static_cast<int>(group.members.size())),
      lane_(lane),
      tag_(tag) {}

const Transfer* Collective::Advance() {
  for (; next_ < steps_.size(); ++next_) {
    const Step& step = steps_[next_];
    switch (step.action) {
      case Step::kSend:
      case Step::kReceive:
        Start(step);
        break;
      case Step::kWait:
        for (; done_ < started_; ++done_) {
          const auto& [transfer, its_step] = *transfers_[done_];
          if (!transfer.done()) return &transfer;
          if (its_step->action == Step::kReceive) Check(transfer.arrival(), its_step->out.size());
        }
        done_ = started_ = 0;
        break;
      case Step::kCopy:
        Check({{messenger_.index(), kind_}, step.in.size()}, step.out.size());
        std::memmove(step.out.data(), step.in.data(), step.in.size());
        break;
      case Step::kCombine:
        reduction_->combine(step.in.data(), step.second, step.out);
    }
  }
  return nullptr;
}

void Collective::Start(const Step& step) {
  if (started_ == transfers_.size()) transfers_.push_back(std::make_unique<Started>());
  Started& started = *transfers_[started_++];
  started.step = &step;
  started.transfer.collective = NameOfCollective(kind_);
  const auto [peer, context] = group_.members[step.rank];
  if (step.action == Step::kSend) {
    const int32_t tag = tag_ == kAnyTag ? kind_ : tag_;
    messenger_.StartSend(started.transfer, {peer, tag, context + lane_}, step.in);
  } else {
    const Envelope from = {peer, tag_, group_.members[me_].context + lane_};
    messenger_.StartReceive(started.transfer, from, step.out);
  }
}

void Collective::Check(const Arrival& arrival, size_t expected) {
  const Envelope& from = arrival.envelope;
  if (tag_ == kAnyTag && from.tag != kind_) {
    messenger_.Fail(absl::StrCat(
        "all ranks must call the same collectives in the same order, but it has called ",
        NameOfCollective(kind_), "(), and ", messenger_.NameOf(from.peer), " has called ",
        NameOfCollective(from.tag), "()"));
  }
  if (arrival.size == expected || (arrival.size < expected && allows_shorter_)) return;
  messenger_.Fail(absl::StrCat("it expects ", expected, " bytes for ", NameOfCollective(kind_),
                               "(), but ", messenger_.NameOf(from.peer), " has sent ",
                               arrival.size));
}

// ---- The algorithms of Collective. Each writes down the steps of one rank.

// AllReduce() works on a hypercube, whose number of ranks must be a power of two. To get there, the
// first 2 * `pairs` ranks form pairs. The odd rank of each pair represents both in the hypercube.
struct Collective::Cube {
  Cube(int rank, int ranks)
      : size(static_cast<int>(std::bit_floor(static_cast<unsigned>(ranks)))),
        pairs(ranks - size),
        corner(rank < 2 * pairs ? rank / 2 : rank - pairs) {}
  int Partner(int distance) const {
    const int other = corner ^ distance;
    return other < pairs ? 2 * other + 1 : other + pairs;
  }

  int size, pairs, corner;
};

Collective& Collective::Barrier() {
  Begin(kBarrier);
  for (int distance = 1; distance < ranks_; distance *= 2) {
    Receive(Around(-distance), {}).Send(Around(distance), {}).Wait();
  }
  return *this;
}

// A binomial tree.
Collective& Collective::Broadcast(MutableBytes data, int root) {
  Begin(kBroadcast);
  const int place = Around(-root);
  int distance = 1;
  while (distance < ranks_ && (place & distance) == 0) distance *= 2;
  if (place != 0) Receive(Around(-distance), data).Wait();
  for (distance /= 2; distance > 0; distance /= 2) {
    if (place + distance < ranks_) Send(Around(distance), data);
  }
  return Wait();
}

Collective& Collective::Scatter(Inputs all, MutableBytes mine, int root) {
  Begin(kScatter);
  if (me_ != root) return Receive(root, mine).Wait();
  for (int i = 1; i < ranks_; ++i) Send(Around(i), all[Around(i)]);
  return Wait().Copy(all[me_], mine);  // In this order, `mine` may be any part of `all`.
}

Collective& Collective::Gather(ConstBytes mine, Outputs all, int root) {
  Begin(kGather);
  if (me_ != root) return Send(root, mine).Wait();
  Copy(mine, all[me_]);
  for (int i = 1; i < ranks_; ++i) Receive(Around(i), all[Around(i)]);
  return Wait();
}

// Large data goes round a ring.
Collective& Collective::AllGather(ConstBytes mine, Outputs all) {
  Begin(kAllGather);
  Copy(mine, all[me_]);
  size_t total = 0;
  for (const MutableBytes part : all) total += part.size();
  if (total <= kFewBytes && ranks_ > 3) return AllGatherByDoubling(all, total);
  for (int i = 1; i < ranks_; ++i) {
    Receive(Around(-1), all[Around(-i)]).Send(Around(1), all[Around(1 - i)]).Wait();
  }
  return *this;
}

// Bruck's algorithm: a rank collects the parts from its own on, and doubles them in each round.
Collective& Collective::AllGatherByDoubling(Outputs all, size_t total) {
  const MutableBytes parts = Scratch(total);
  size_t have = all[me_].size();
  Copy(all[me_], parts.first(have));
  for (int distance = 1; distance < ranks_; distance *= 2) {
    const int count = std::min(distance, ranks_ - distance);
    size_t sent = 0, received = 0;
    for (int i = 0; i < count; ++i) {
      sent += all[Around(i)].size();
      received += all[Around(distance + i)].size();
    }
    Receive(Around(distance), parts.subspan(have, received));
    Send(Around(-distance), parts.first(sent)).Wait();
    for (int i = 0; i < count; ++i) {
      const MutableBytes part = all[Around(distance + i)];
      Copy(parts.subspan(have, part.size()), part);
      have += part.size();
    }
  }
  return *this;
}

// Each rank begins with another partner, so that no rank gets all messages at once.
Collective& Collective::AllToAll(Inputs send, Outputs receive) {
  Begin(kAllToAll);
  for (int i = 1; i < ranks_; ++i) Receive(Around(-i), receive[Around(-i)]);
  for (int i = 1; i < ranks_; ++i) Send(Around(i), send[Around(i)]);
  return Copy(send[me_], receive[me_]).Wait();
}

Collective& Collective::Neighbors(std::span<const int> to, Inputs send, std::span<const int> from,
                                  Outputs receive) {
  Begin(kNeighbors);
  for (size_t i = 0; i < from.size(); ++i) Receive(from[i], receive[i]);
  for (size_t i = 0; i < to.size(); ++i) Send(to[i], send[i]);
  return Wait();
}

// Neighbouring blocks of ranks merge. The root holds the result of its block, and the first rank
// that of any other.
Collective& Collective::Reduce(ConstBytes in, MutableBytes out, const Reduction& reduction,
                               int root) {
  Begin(kReduce, &reduction);
  if (ranks_ == 1) return Copy(in, out);
  const auto holder = [root](int rank, int block) {
    return (rank ^ root) < block ? root : rank & -block;
  };
  const size_t piece = PieceBytes(reduction);
  const MutableBytes scratch = Scratch(2 * std::min(piece, in.size()));
  for (size_t offset = 0; offset <= in.size(); offset += piece) {
    ConstBytes mine = PieceOf(in, offset, piece);
    const MutableBytes theirs = scratch.first(mine.size());
    const MutableBytes sum = me_ == root ? PieceOf(out, offset, piece) : scratch.last(mine.size());
    for (int block = 1; block < ranks_ && holder(me_, block) == me_; block *= 2) {
      const int other = holder(me_ ^ block, block);
      if (holder(me_, 2 * block) != me_) {
        Send(other, mine).Wait();
      } else if (other < ranks_) {
        mine = Receive(other, theirs).Wait().Combine(mine, other, theirs, sum);
      }
    }
  }
  return *this;
}

Collective& Collective::AllReduce(ConstBytes in, MutableBytes out, const Reduction& reduction) {
  Begin(kAllReduce, &reduction);
  if (ranks_ == 1) return Copy(in, out);
  const Cube cube(me_, ranks_);
  const bool paired = me_ < 2 * cube.pairs;
  if (paired && me_ % 2 == 0) return Send(me_ + 1, in).Wait().Receive(me_ + 1, out).Wait();
  const MutableBytes theirs = Scratch(in.size());
  if (paired) in = Receive(me_ - 1, theirs).Wait().Combine(in, me_ - 1, theirs, out);
  if (in.size() > kFewBytes) {
    AllReduceByHalving(in, out, theirs, 1);
  } else {
    for (int distance = 1; distance < cube.size; distance *= 2) {
      const int partner = cube.Partner(distance);
      in = Receive(partner, theirs).Send(partner, in).Wait().Combine(in, partner, theirs, out);
    }
  }
  return paired ? Send(me_ - 1, out).Wait() : *this;
}

// Recursive halving. This rank and its partner each reduce one half of the data. Each then recurses
// on its half with a new partner. Finally the two exchange their finished halves.
void Collective::AllReduceByHalving(ConstBytes in, MutableBytes out, MutableBytes scratch,
                                    int distance) {
  const Cube cube(me_, ranks_);
  const int partner = cube.Partner(distance);
  const size_t element = reduction_->element_bytes, low = in.size() / element / 2 * element;
  MutableBytes mine = out.first(low), theirs = out.subspan(low);
  if (partner < me_) std::swap(mine, theirs);
  const auto input = [&](ConstBytes of) { return in.subspan(of.data() - out.data(), of.size()); };
  const bool is_last = 2 * distance == cube.size;
  const size_t piece = PieceBytes(*reduction_);
  for (size_t offset = 0; offset <= in.size() - low; offset += piece) {
    const MutableBytes my_piece = PieceOf(mine, offset, piece),
                       their_piece = PieceOf(theirs, offset, piece),
                       arrived = scratch.first(my_piece.size());
    Receive(partner, arrived).Send(partner, input(their_piece)).Wait();
    Combine(input(my_piece), partner, arrived, my_piece);
    if (is_last) Receive(partner, their_piece).Send(partner, my_piece).Wait();
  }
  if (is_last) return;
  AllReduceByHalving(mine, mine, scratch, 2 * distance);
  Receive(partner, theirs).Send(partner, mine).Wait();
}

Collective& Collective::ReduceScatter(Inputs all, MutableBytes mine, const Reduction& reduction) {
  Begin(kReduceScatter, &reduction);
  const MutableBytes arrived = Scratch(ranks_ * mine.size());
  const auto part = [&](int rank) { return arrived.subspan(rank * mine.size(), mine.size()); };
  for (int i = 1; i < ranks_; ++i) Receive(Around(-i), part(Around(-i)));
  for (int i = 1; i < ranks_; ++i) Send(Around(i), all[Around(i)]);
  Copy(all[me_], part(me_)).Wait();  // `mine` may overlap it.
  ConstBytes sum = part(0);
  for (int rank = 1; rank < ranks_; ++rank) sum = Combine(sum, ranks_, part(rank), mine);
  return Copy(sum, mine);
}

Collective& Collective::Scan(ConstBytes in, MutableBytes out, const Reduction& reduction) {
  Begin(kScan, &reduction);
  return ScanFrom(0, in, out, Scratch(in.size()));
}

// A scan of the data after it has moved up by one rank.
Collective& Collective::ExclusiveScan(ConstBytes in, MutableBytes out, const Reduction& reduction) {
  Begin(kExclusiveScan, &reduction);
  const MutableBytes theirs = Scratch(in.size());
  Receive(me_ - 1, theirs).Send(me_ + 1, in).Wait();
  return me_ == 0 ? *this : Copy(theirs, out).ScanFrom(1, out, out, theirs);
}

// A prefix scan by doubling. After k rounds, a rank's data combines that of up to 2^k ranks: itself
// and those directly before it.
Collective& Collective::ScanFrom(int first, ConstBytes in, MutableBytes out, MutableBytes scratch) {
  for (int distance = 1; distance < ranks_; distance *= 2) {
    const int from = me_ - distance;
    if (from >= first) Receive(from, scratch);
    Send(me_ + distance, in).Wait();
    if (from >= first) in = Combine(in, from, scratch, out);
  }
  return Copy(in, out);
}

void Collective::Begin(Kind kind, const Reduction* reduction) {
  kind_ = kind;
  reduction_ = reduction;
  allows_shorter_ = false;
  steps_.clear();
  next_ = done_ = started_ = 0;
}

Collective& Collective::Send(int to, ConstBytes data) {
  if (to >= 0 && to < ranks_) steps_.push_back({Step::kSend, to, data});
  return *this;
}

Collective& Collective::Receive(int from, MutableBytes data) {
  if (from >= 0) steps_.push_back({Step::kReceive, from, {}, data});
  return *this;
}

Collective& Collective::Wait() {
  steps_.push_back({Step::kWait});
  return *this;
}

Collective& Collective::Copy(ConstBytes from, MutableBytes to) {
  if (!from.empty() && from.data() != to.data()) steps_.push_back({Step::kCopy, me_, from, to});
  return *this;
}

ConstBytes Collective::Combine(ConstBytes mine, int other, ConstBytes theirs, MutableBytes out) {
  if (other < me_) std::swap(mine, theirs);
  if (!out.empty()) steps_.push_back({Step::kCombine, me_, mine, out, theirs.data()});
  return out;
}

MutableBytes Collective::Scratch(size_t size) {
  if (size > scratch_bytes_) {
    scratch_ = std::make_unique_for_overwrite<Line[]>(size / sizeof(Line) + 1);
    scratch_bytes_ = size;
  }
  return {reinterpret_cast<std::byte*>(scratch_.get()), size};
}

}  // namespace troupe
