#include "troupe/compute/ranks/collectives.h"

#include <algorithm>
#include <bit>
#include <cstring>

namespace troupe {
namespace {

// Up to this size, the number of messages matters more than the number of bytes.
constexpr size_t kFewBytes = 64 << 10;
// AllReduce() handles large data in pieces of this size, which stay in the processor's cache from
// their arrival until their result is sent.
constexpr size_t kReducePieceBytes = 256 << 10;

template <typename Span>
Span PartOf(Span data, const Collectives::Offsets& offsets, int rank) {
  return data.subspan(offsets[rank], offsets[rank + 1] - offsets[rank]);
}

// Returns at most `size` bytes from `offset` on.
Collectives::Bytes PieceOf(Collectives::Bytes data, size_t offset, size_t size) {
  offset = std::min(offset, data.size());
  return data.subspan(offset, std::min(size, data.size() - offset));
}

// `from` and `to` may be the same memory.
void CopyBytes(Collectives::ConstBytes from, Collectives::Bytes to) {
  if (!from.empty() && from.data() != to.data()) std::memmove(to.data(), from.data(), from.size());
}

}  // namespace

// AllReduce() works on a hypercube, whose number of ranks must be a power of two. To get there, the
// first 2 * `pairs` ranks form pairs. The odd rank of each pair represents both in the hypercube.
struct Collectives::Cube {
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

void Collectives::Barrier() {
  for (int distance = 1; distance < ranks_; distance *= 2) {
    Exchange((me_ + distance) % ranks_, {}, (me_ - distance + ranks_) % ranks_, {},
             Collective::kBarrier);
  }
}

// A binomial tree.
void Collectives::Broadcast(Bytes data, int root, Collective tag) {
  const int place = (me_ - root + ranks_) % ranks_;
  int distance = 1;
  while (distance < ranks_ && (place & distance) == 0) distance *= 2;
  if (place != 0) Receive((me_ - distance + ranks_) % ranks_, data, tag);
  for (distance /= 2; distance > 0; distance /= 2) {
    if (place + distance < ranks_) Send((me_ + distance) % ranks_, data, tag);
  }
}

void Collectives::Scatter(ConstBytes all, const Offsets& offsets, Bytes mine, int root) {
  if (me_ != root) return Receive(root, mine, Collective::kScatter);
  std::vector<Transfer> sends(ranks_);
  for (int rank = 0; rank < ranks_; ++rank) {
    if (rank == me_) continue;
    messenger_.StartSend(sends[rank], {rank, static_cast<int32_t>(Collective::kScatter), 1},
                         PartOf(all, offsets, rank));
  }
  for (auto& send : sends) messenger_.Wait(send);
  CopyBytes(PartOf(all, offsets, me_), mine);
}

void Collectives::Gather(ConstBytes mine, Bytes all, const Offsets& offsets, int root,
                         Collective tag) {
  if (me_ != root) return Send(root, mine, tag);
  CopyBytes(mine, PartOf(all, offsets, me_));
  std::vector<Transfer> receives(ranks_);
  for (int rank = 0; rank < ranks_; ++rank) {
    if (rank == me_) continue;
    messenger_.StartReceive(receives[rank], {rank, static_cast<int32_t>(tag), 1},
                            PartOf(all, offsets, rank));
  }
  for (auto& receive : receives) messenger_.Wait(receive);
}

// Small data goes through rank 0. Large data goes round a ring.
void Collectives::AllGather(ConstBytes mine, Bytes all, const Offsets& offsets) {
  constexpr auto kTag = Collective::kAllGather;
  if (all.size() <= kFewBytes && ranks_ > 3) {
    Gather(mine, all, offsets, 0, kTag);
    return Broadcast(all, 0, kTag);
  }
  CopyBytes(mine, PartOf(all, offsets, me_));
  const auto back = [this](int steps) { return (me_ - steps + ranks_) % ranks_; };
  for (int step = 0; step < ranks_ - 1; ++step) {
    Exchange((me_ + 1) % ranks_, PartOf(all, offsets, back(step)), back(1),
             PartOf(all, offsets, back(step + 1)), kTag);
  }
}

void Collectives::AllToAll(ConstBytes send, const Offsets& send_offsets, Bytes receive,
                           const Offsets& receive_offsets, Collective tag) {
  std::vector<Transfer> transfers(2 * ranks_);
  // Each rank begins with another partner, so that no rank gets all messages at once.
  for (int step = 1; step < ranks_; ++step) {
    const int from = (me_ - step + ranks_) % ranks_;
    messenger_.StartReceive(transfers[step], {from, static_cast<int32_t>(tag), 1},
                            PartOf(receive, receive_offsets, from));
  }
  for (int step = 1; step < ranks_; ++step) {
    const int to = (me_ + step) % ranks_;
    messenger_.StartSend(transfers[ranks_ + step], {to, static_cast<int32_t>(tag), 1},
                         PartOf(send, send_offsets, to));
  }
  CopyBytes(PartOf(send, send_offsets, me_), PartOf(receive, receive_offsets, me_));
  for (auto& transfer : transfers) messenger_.Wait(transfer);
}

// A binomial tree towards rank 0, which passes the result on to the root.
void Collectives::Reduce(Bytes data, const Reduction& reduction, int root) {
  constexpr auto kTag = Collective::kReduce;
  const Bytes scratch = Scratch(2 * data.size());
  const Bytes sum = scratch.first(data.size()), theirs = scratch.last(data.size());
  ConstBytes mine = data;
  int distance = 1;
  for (; distance < ranks_ && (me_ & distance) == 0; distance *= 2) {
    if (me_ + distance >= ranks_) continue;
    Receive(me_ + distance, theirs, kTag);
    reduction.combine(mine.data(), theirs.data(), sum);
    mine = sum;
  }
  if (me_ != 0) {
    Send(me_ - distance, mine, kTag);
    if (me_ == root) Receive(0, data, kTag);
  } else if (root != 0) {
    Send(root, mine, kTag);
  } else {
    CopyBytes(mine, data);
  }
}

void Collectives::AllReduce(Bytes data, const Reduction& reduction) {
  constexpr auto kTag = Collective::kAllReduce;
  const Cube cube(me_, ranks_);
  const bool paired = me_ < 2 * cube.pairs;
  if (paired && me_ % 2 == 0) {
    Send(me_ + 1, data, kTag);
    return Receive(me_ + 1, data, kTag);
  }
  if (paired) {
    const Bytes theirs = Scratch(data.size());
    Receive(me_ - 1, theirs, kTag);
    Combine(data, me_ - 1, theirs, reduction);
  }
  if (data.size() > kFewBytes && cube.size > 1) {
    AllReduceByHalving(data, reduction, cube, 1);
  } else {
    const Bytes theirs = Scratch(data.size());
    for (int distance = 1; distance < cube.size; distance *= 2) {
      const int partner = cube.Partner(distance);
      Exchange(partner, data, partner, theirs, kTag);
      Combine(data, partner, theirs, reduction);
    }
  }
  if (paired) Send(me_ - 1, data, kTag);
}

// Recursive halving. This rank and its partner each reduce one half of the data. Each then recurses
// on its half with a new partner. Finally the two exchange their finished halves.
void Collectives::AllReduceByHalving(Bytes data, const Reduction& reduction, const Cube& cube,
                                     int distance) {
  constexpr auto kTag = Collective::kAllReduce;
  const size_t element = reduction.element_bytes;
  const int partner = cube.Partner(distance);
  const Bytes low = data.first(data.size() / element / 2 * element),
              high = data.subspan(low.size());
  const Bytes mine = me_ < partner ? low : high, theirs = me_ < partner ? high : low;
  const bool is_last = 2 * distance == cube.size;
  const size_t piece = std::max<size_t>(kReducePieceBytes / element, 1) * element;
  // `<=` makes the last piece always shorter than a full one, possibly empty. This detects ranks
  // that passed data of different sizes: one of them receives a piece of an unexpected size, and
  // fails.
  for (size_t offset = 0; offset <= high.size(); offset += piece) {
    const Bytes my_piece = PieceOf(mine, offset, piece),
                their_piece = PieceOf(theirs, offset, piece);
    const Bytes arrived = Scratch(my_piece.size());
    Exchange(partner, their_piece, partner, arrived, kTag);
    Combine(my_piece, partner, arrived, reduction);
    if (is_last) Exchange(partner, my_piece, partner, their_piece, kTag);
  }
  if (is_last) return;
  AllReduceByHalving(mine, reduction, cube, 2 * distance);
  Exchange(partner, mine, partner, theirs, kTag);
}

void Collectives::ReduceScatter(ConstBytes all, const Offsets& offsets, Bytes mine,
                                const Reduction& reduction) {
  Offsets arrivals;
  for (int rank = 0; rank <= ranks_; ++rank) arrivals.push_back(rank * mine.size());
  const Bytes arrived = Scratch(arrivals.back());
  AllToAll(all, offsets, arrived, arrivals, Collective::kReduceScatter);
  CopyBytes(PartOf(arrived, arrivals, 0), mine);
  for (int rank = 1; rank < ranks_; ++rank) {
    reduction.combine(mine.data(), PartOf(arrived, arrivals, rank).data(), mine);
  }
}

// A prefix scan by doubling. After k rounds, a rank's data combines that of up to 2^k ranks: itself
// and those directly before it.
void Collectives::Scan(Bytes data, const Reduction& reduction) {
  const Bytes theirs = Scratch(data.size());
  for (int distance = 1; distance < ranks_; distance *= 2) {
    Exchange(me_ + distance, data, me_ - distance, theirs, Collective::kScan);
    if (me_ >= distance) Combine(data, me_ - distance, theirs, reduction);
  }
}

void Collectives::Send(int to, ConstBytes data, Collective tag) { Exchange(to, data, -1, {}, tag); }

void Collectives::Receive(int from, Bytes data, Collective tag) {
  Exchange(-1, {}, from, data, tag);
}

void Collectives::Exchange(int to, ConstBytes send, int from, Bytes receive, Collective tag) {
  Transfer sending, receiving;
  if (from >= 0 && from < ranks_)
    messenger_.StartReceive(receiving, {from, int32_t(tag), 1}, receive);
  if (to >= 0 && to < ranks_) messenger_.StartSend(sending, {to, int32_t(tag), 1}, send);
  messenger_.Wait(receiving);
  messenger_.Wait(sending);
}

void Collectives::Combine(Bytes mine, int other, ConstBytes theirs,
                          const Reduction& reduction) const {
  if (other < me_) return reduction.combine(theirs.data(), mine.data(), mine);
  reduction.combine(mine.data(), theirs.data(), mine);
}

Collectives::Bytes Collectives::Scratch(size_t size) {
  if (size > scratch_.size() * sizeof(Line)) scratch_.assign(size / sizeof(Line) + 1, {});
  return std::as_writable_bytes(std::span(scratch_)).first(size);
}

}  // namespace troupe
