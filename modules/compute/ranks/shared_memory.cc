#include "troupe/compute/ranks/shared_memory.h"

#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <atomic>
#include <bit>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

// Takes a line out of the reader's cache early, so that a stream of writes need not wait for that.
void PrefetchToWrite(const void* line) {
#ifdef __x86_64__
  asm("prefetchw (%0)" : : "r"(line));  // Compilers use it only with -march.
#else
  __builtin_prefetch(line, 1);
#endif
}

}  // namespace

// What the others need to know about a rank. All shared memory begins as zeros.
struct alignas(128) SharedMemory::Seat {
  std::atomic<bool> sleeping;
  pid_t pid;
  const Welcome::Secret* secret;  // In the rank's own memory.
  alignas(128) std::atomic<uint32_t> opener_count;
  std::atomic<uint16_t> openers[1024];  // Each is a rank plus 1.
};

// Each write fills the next slot. Few bytes lie in the slot itself, so that a small message costs
// the reader one cache miss. More bytes lie in `bulk`.
struct SharedMemory::Ring {
  static constexpr size_t kSlots = 256, kBulkBytes = 128 << 10;
  struct alignas(128) Slot {
    std::atomic<uint32_t> number;  // Counts the writes. Is stored last.
    uint32_t size;
    std::byte bytes[120];
  };
  struct alignas(8) Position {
    uint32_t slots, bytes;
  };

  std::atomic<Position> read;
  Slot slots[kSlots];
  std::byte bulk[kBulkBytes];
};

class SharedMemory::RingPipe final : public Pipe {
 public:
  RingPipe(SharedMemory& memory, size_t other)
      : memory_(memory),
        seat_(memory.seats_[other]),
        bell_(memory.BellOf(memory.ranks_[other])),
        out_(memory.rings_[other * memory.ranks_.size() + memory.own_]),
        in_(memory.rings_[memory.own_ * memory.ranks_.size() + other]) {
    eager_bytes_max = 8 << 10;  // Above this, a system call costs less than a second copy.
  }

  size_t Write(ConstBytes head, ConstBytes body) override {
    // A quarter at a time, so that the reader copies while the writer does.
    const size_t size =
        std::min({head.size() + body.size(), bytes_ / 4, bytes_ - (written_.bytes & (bytes_ - 1))});
    if (!HasRoom(size)) freed_ = out_.read.load(std::memory_order_acquire);
    if (!HasRoom(size)) return 0;
    Ring::Slot& slot = SlotOf(out_, written_.slots);
    std::byte* const to = Advance(out_, written_, size);
    std::copy_n(body.data(), size - head.size(), to + head.size());
    std::ranges::copy(head, to);
    slot.size = size;
    slot.number.store(written_.slots, std::memory_order_release);
    Wake();
    PrefetchToWrite(&SlotOf(out_, written_.slots + 4));
    return size;
  }

  size_t Read(MutableBytes into) override {
    if (unread_.empty()) {
      const Ring::Slot& slot = SlotOf(in_, read_.slots);
      if (slot.number.load(std::memory_order_acquire) != read_.slots + 1) return 0;
      unread_ = {Advance(in_, read_, slot.size), slot.size};
      __builtin_prefetch(&SlotOf(in_, read_.slots));
    }
    const size_t count = TakeBytes(unread_, into);
    if (!unread_.empty()) return count;
    in_.read.store(read_, std::memory_order_release);
    // A writer waits only for a ring that is more than half full.
    if (read_.slots - rung_.slots >= slots_ / 4 || read_.bytes - rung_.bytes >= bytes_ / 4) {
      rung_ = read_;
      Wake();
    }
    return count;
  }

  bool Copy(uint64_t address, MutableBytes into) override {
    if (!can_copy_) {  // In another container, the pid may be that of an unrelated process.
      Welcome::Secret theirs;
      can_copy_ = CopyFrom(reinterpret_cast<uintptr_t>(seat_.secret),
                           std::as_writable_bytes(std::span(theirs))) &&
                  theirs == memory_.secret_;
    }
    return *can_copy_ && CopyFrom(address, into);
  }

 private:
  Ring::Slot& SlotOf(Ring& ring, uint32_t number) const {
    return ring.slots[number & (slots_ - 1)];
  }
  // Returns the place for a write of this size, and moves `at` behind it.
  std::byte* Advance(Ring& ring, Ring::Position& at, size_t size) const {
    Ring::Slot& slot = SlotOf(ring, at.slots++);
    if (size <= sizeof slot.bytes) return slot.bytes;
    return ring.bulk +
           (std::exchange(at.bytes, at.bytes + (size + 127) / 128 * 128) & (bytes_ - 1));
  }
  bool HasRoom(size_t size) const {
    return written_.slots - freed_.slots < slots_ && written_.bytes - freed_.bytes + size <= bytes_;
  }
  void Wake() {
    if (seat_.sleeping.load(std::memory_order_relaxed) && seat_.sleeping.exchange(false)) {
      SendNote(memory_.bell(), {}, "", -1, &bell_);
    }
  }
  bool CopyFrom(uint64_t address, MutableBytes into) const {
    for (ssize_t count; !into.empty(); address += count, into = into.subspan(count)) {
      const iovec to{into.data(), into.size()}, from{reinterpret_cast<void*>(address), into.size()};
      if ((count = ::process_vm_readv(seat_.pid, &to, 1, &from, 1, 0)) <= 0) return false;
    }
    return true;
  }

  const SharedMemory& memory_;
  // Many ranks touch only a part of each ring, because there is one for each pair.
  const size_t part_ = std::min<size_t>(std::bit_ceil(memory_.ranks_.size() / 16), 8);
  const size_t slots_ = Ring::kSlots / part_, bytes_ = Ring::kBulkBytes / part_;
  Seat& seat_;
  const sockaddr_un bell_;
  Ring &out_, &in_;
  Ring::Position written_ = {}, freed_ = {}, read_ = {}, rung_ = {};
  ConstBytes unread_;
  std::optional<bool> can_copy_;  // Unknown before the first try.
};

SharedMemory::SharedMemory(const Welcome& welcome, const std::function<void(int)>& pause)
    : secret_(welcome.secret),
      bell_(::socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)) {
  const RankPlace& place = welcome.place;
  for (size_t rank = 0; rank < place.machines.size(); ++rank) {
    if (place.machines[rank] == place.machines[place.rank]) ranks_.push_back(rank);
  }
  own_ = IndexOf(place.rank);
  if (ranks_.size() > 1) {
    const sockaddr_un name = BellOf(place.rank);
    CheckSystem(::bind(bell(), reinterpret_cast<const sockaddr*>(&name), sizeof name), "listen");
    ::prctl(PR_SET_PTRACER, PR_SET_PTRACER_ANY);  // Lets processes of this user copy, despite Yama.
  }
  memory_ = Share(pause).Map();
  ::madvise(memory_->data(), memory_->size(), MADV_DONTDUMP);  // Most of it is never touched.
  seats_ = reinterpret_cast<Seat*>(memory_->data());
  rings_ = reinterpret_cast<Ring*>(seats_ + ranks_.size());
  seats_[own_].pid = ::getpid();
  seats_[own_].secret = &secret_;
}

// The first rank makes the memory, and sends it to the others. Anybody can write to a bell, so it
// comes with a key.
MemoryFile SharedMemory::Share(const std::function<void(int)>& pause) {
  const std::string proof = DeriveName(secret_, "memory");
  while (own_ != 0) {
    auto note = ReceiveNote(bell());
    if (note && note->text == proof) return MemoryFile(std::move(note->file));
    pause(ranks_[0]);
  }
  MemoryFile file;
  const size_t size = ranks_.size() * (sizeof(Seat) + ranks_.size() * sizeof(Ring));
  CheckSystem(::ftruncate(file.fd.get(), size), "share memory");
  for (const int rank : std::span(ranks_).subspan(1)) {
    const sockaddr_un name = BellOf(rank);
    while (!SendNote(bell(), {}, proof, file.fd.get(), &name)) pause(rank);
  }
  return file;
}

sockaddr_un SharedMemory::BellOf(int rank) const {
  return AbstractAddress(DeriveName(secret_, absl::StrCat("bell ", rank)));
}

size_t SharedMemory::IndexOf(int rank) const {
  return std::ranges::lower_bound(ranks_, rank) - ranks_.begin();
}

std::unique_ptr<Pipe> SharedMemory::Open(int rank) {
  Seat& other = seats_[IndexOf(rank)];
  other.openers[other.opener_count++] = ranks_[own_] + 1;
  return std::make_unique<RingPipe>(*this, IndexOf(rank));
}

std::optional<int> SharedMemory::NextOpener() {
  const int opener = seats_[own_].openers[openers_seen_];
  if (opener == 0) return std::nullopt;
  ++openers_seen_;
  return opener - 1;
}

void SharedMemory::SetSleeping(bool sleeping) { seats_[own_].sleeping = sleeping; }

}  // namespace troupe
