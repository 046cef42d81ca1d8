#include "troupe/actors/state/memory_budget.h"

#include <algorithm>
#include <iterator>

#include "troupe/actors/state/storage_quotas.h"

namespace troupe {
namespace {

// At which percentage of the limit each level from kLow on begins. The rest is for what cannot be
// refused: changes under way, objects that are being read, the program's code, the kernel.
constexpr uint64_t kLevelPercent[] = {65, 75, 82, 90};
// A level ends only this far below its beginning, so that it does not come and go all the time.
constexpr uint64_t kLevelEndPercent = 1;
// Free bytes in the heap count as unused. But they may be too scattered for large values. So if
// this much is resident, only kReusablePercent count as unused.
constexpr uint64_t kResidentPercent = 88;
constexpr uint64_t kReusablePercent = 5;

// While any place is congested, all workers take slower paths. So an owner that has gone away is
// not announced for ever. One that goes on gets a few calls through, and is noted again.
constexpr absl::Duration kOverdrawnLasts = absl::Minutes(10);
constexpr size_t kOverdrawnOwnersMax = 1024;

constexpr absl::Duration kReadLimitEvery = absl::Seconds(1);
// The pause after tidying the heap, as a multiple of the time that it took. Workers may have to
// wait during that time.
constexpr int kTidyingPauses = 20;

// Clients may make a node hold one part in so many of its limit for unfinished transfers, and as
// much again for unanswered calls.
constexpr uint64_t kClientsShare = 16;
constexpr uint64_t kBuffersBytesMin = 20 << 20;  // Room for the largest frame.
constexpr uint64_t kBuffersOfWorkerBytesMax = 128 << 20;
constexpr uint64_t kHeldCallBytesMin = 1 << 20;
constexpr size_t kSmallCallBytes = 4 << 10;
// A node allows one connection for each so many bytes of its limit. Most connections need less than
// a tenth of that.
constexpr uint64_t kBytesPerConnection = 256 << 10;
constexpr uint64_t kConnectionsMin = 64;

}  // namespace

MemoryBudget::MemoryBudget() : storage_quotas_(std::make_unique<StorageQuotas>(*this, nullptr)) {}

MemoryBudget::MemoryBudget(Machine& machine, uint64_t setting_bytes, size_t workers)
    : machine_(&machine),
      setting_(setting_bytes),
      workers_(std::max<size_t>(workers, 1)),
      storage_quotas_(std::make_unique<StorageQuotas>(*this, &machine)) {
  SetLimit(machine.figures().memory_max);
}

MemoryBudget::~MemoryBudget() = default;

uint64_t MemoryBudget::BytesAt(MemoryLevel level) const {
  return limit_ * kLevelPercent[static_cast<size_t>(level) - 1] / 100;
}

void MemoryBudget::SetLimit(uint64_t of_machine) {
  const uint64_t limit =
      setting_ != 0 && (of_machine == 0 || setting_ < of_machine) ? setting_ : of_machine;
  limit_ = limit;
  const uint64_t most = kBuffersOfWorkerBytesMax * workers_;
  buffers_.most_bytes =
      limit == 0 ? most : std::clamp(limit / kClientsShare, kBuffersBytesMin, most);
}

void MemoryBudget::Measure() {
  const uint64_t limit = limit_;
  if (limit == 0) {
    level_ = MemoryLevel::kEnough;
    return;
  }
  const uint64_t resident = machine_->memory_in_use();
  uint64_t reusable = std::min<uint64_t>(reusable_, resident);
  if (resident * 100 >= limit * kResidentPercent) {
    reusable = std::min(reusable, limit * kReusablePercent / 100);
  }
  const uint64_t used = used_ = resident - reusable;
  const auto before = static_cast<size_t>(level());
  size_t reached = 0;
  while (reached < std::size(kLevelPercent) &&
         used * 100 >=
             limit * (kLevelPercent[reached] - (reached < before ? kLevelEndPercent : 0))) {
    ++reached;
  }
  level_ = static_cast<MemoryLevel>(reached);
  if (level() > peak_) peak_ = level();
}

kj::Promise<void> MemoryBudget::Look() {
  Clock& clock = machine_->control().clock();
  storage_quotas_->Look();
  if (clock.Now() >= next_limit_) {
    next_limit_ = clock.Now() + kReadLimitEvery;
    return machine_->ReadMemoryLimit().then([this](std::optional<uint64_t> limit) {
      if (limit) SetLimit(*limit);
      return Look();
    });
  }
  const uint64_t low = limit_ * (kLevelPercent[0] - kLevelEndPercent) / 100;
  const bool plenty = limit_ == 0 || machine_->memory_in_use() < low;
  if (plenty) reusable_ = 0;
  Measure();
  if (plenty || clock.Now() < next_tidying_) return kj::READY_NOW;
  return machine_->TidyMemory().then([this, &clock, began = clock.Now()](uint64_t reusable) {
    next_tidying_ = clock.Now() + kTidyingPauses * (clock.Now() - began);
    reusable_ = reusable;
    Measure();
  });
}

absl::Duration MemoryBudget::IdleTimeMax() const {
  switch (level()) {
    case MemoryLevel::kEnough:
      return absl::InfiniteDuration();
    case MemoryLevel::kLow:
      return absl::Seconds(1);
    case MemoryLevel::kFull:
      return absl::Milliseconds(100);
    default:
      return absl::ZeroDuration();
  }
}

size_t MemoryBudget::CopiedBytesMax() const {
  // A sixteenth of the limit if there is enough memory, and half as much at each further level.
  return (limit_ / workers_ / 16) >> static_cast<int>(level());
}

size_t MemoryBudget::ConnectionsMax() const {
  const uint64_t limit = limit_;
  return limit == 0 ? SIZE_MAX : std::max(limit / kBytesPerConnection / workers_, kConnectionsMin);
}

size_t MemoryBudget::HeldCallBytesMax(size_t call_bytes) const {
  if (level() == MemoryLevel::kEnough) return SIZE_MAX;
  const uint64_t most = std::max(limit_ / kClientsShare / workers_, kHeldCallBytesMin);
  // Large calls must not keep out the small ones, which read and erase.
  return call_bytes <= kSmallCallBytes ? most : most / 2;
}

std::shared_ptr<void> MemoryBudget::TakeLoadPermit() {
  if (load_permit_taken_.exchange(true)) return nullptr;
  return {&load_permit_taken_, [](std::atomic<bool>* taken) { *taken = false; }};
}

std::optional<absl::Time> WorkerMemory::WaitToCopy(absl::Time now, size_t bytes) {
  if (budget_.limit_bytes() == 0 || copied_bytes_ + bytes == 0) return std::nullopt;
  if (now >= pace_ends_) {
    pace_ends_ = now + kPace;
    copied_bytes_ = 0;
  }
  if (copied_bytes_ > budget_.CopiedBytesMax()) return pace_ends_;
  copied_bytes_ += bytes;
  return std::nullopt;
}

void WorkerMemory::NoteOverdrawn(absl::Time now, StorageMedium medium, uint64_t owner) {
  if (overdrawn_.size() < kOverdrawnOwnersMax) overdrawn_[{medium, owner}] = now + kOverdrawnLasts;
}

std::vector<uint64_t> WorkerMemory::OverdrawnOwners(absl::Time now) {
  std::erase_if(overdrawn_, [&](const auto& entry) {
    const auto [medium, owner] = entry.first;
    return entry.second <= now || !budget_.storage_quotas().IsOver(medium, owner);
  });
  std::vector<uint64_t> owners;
  for (const auto& [who, until] : overdrawn_) owners.push_back(who.second);
  return owners;
}

void WorkerMemory::SetLevelOf(Boot node, MemoryLevel level, uint64_t limit_bytes) {
  limit_bytes == 0 ? (void)limits_.erase(node) : (void)(limits_[node] = limit_bytes);
  if (level < MemoryLevel::kFull) {
    others_.erase(node);
  } else {
    others_[node] = std::min(level, MemoryLevel::kExhausted);
  }
  highest_other_ = MemoryLevel::kEnough;
  for (const auto& [other, its_level] : others_)
    highest_other_ = std::max(highest_other_, its_level);
}

uint64_t WorkerMemory::LimitOf(Boot node) const {
  const auto it = limits_.find(node);
  return it == limits_.end() ? 0 : it->second;
}

MemoryLevel WorkerMemory::LevelOf(Boot node) const {
  const auto it = others_.find(node);
  return it == others_.end() ? MemoryLevel::kEnough : it->second;
}

}  // namespace troupe
