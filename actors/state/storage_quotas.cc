#include "troupe/actors/state/storage_quotas.h"

#include <algorithm>

#include "troupe/runtime/data_directory.h"
#include "troupe/runtime/machine_figures.h"

namespace troupe {
namespace {

// An owner with no more than this is refused only when everybody is. That is enough to sign up and
// to begin, however much others have stored.
constexpr int64_t kStorageQuotaMin = 32 << 10;
// A counted byte takes about this much room: on three replicas, and in logs and objects.
constexpr int64_t kRoomPerCountedByte = 4;

// Nobody gets credit when bytes are freed by expiry, by an operator or by another owner. So the
// counts halve this often, which is as long as a topic keeps its messages. They do so only while
// there is plenty of room, or a patient owner could take all of it.
constexpr absl::Duration kHalveCountsEvery = absl::Hours(24);
constexpr absl::Duration kLookAtDiskEvery = absl::Seconds(2);
// A crash loses the counts of this time, so that an owner may store as much again.
constexpr absl::Duration kSaveCountsEvery = absl::Seconds(10);
constexpr char kStorageQuotasFile[] = "storage-quotas";  // In the data directory.

}  // namespace

// The first owner may take an eighth of the free room. A fixed share of the rest for each further
// one would use the room up after some dozens of names, because the rest would fall exponentially.
// So the share itself falls, too, with the square of the part that owners have left. Then the rest
// falls only with the root of their number.
int64_t StorageQuotaFor(int64_t free_bytes, int64_t used_bytes, int64_t counted_bytes) {
  if (free_bytes <= 0) return kStorageQuotaMin;
  const auto free = static_cast<double>(free_bytes);
  const auto taken = static_cast<double>(std::min(kRoomPerCountedByte * counted_bytes, used_bytes));
  const double left = free / (free + taken);
  return std::max(static_cast<int64_t>(free / 8 * left * left), kStorageQuotaMin);
}

StorageQuotas::StorageQuotas(const MemoryBudget& memory, Machine* machine)
    : memory_(memory), machine_(machine) {
  // The counts are only estimates, so a node also starts without them.
  if (machine == nullptr || machine->files_path().value_or("").empty()) return;
  const auto saved = machine->data_directory()->Read(kStorageQuotasFile);
  if (saved.ok() && saved->has_value()) on_disk_.Load(**saved);
}

void StorageQuotas::Charge(StorageMedium medium, uint64_t owner, int64_t bytes) {
  if (medium == StorageMedium::kMemory) return in_memory_.Add(owner, bytes);
  on_disk_.Add(owner, bytes);
  has_unsaved_ = true;
}

int64_t StorageQuotas::BytesOf(StorageMedium medium, uint64_t owner) const {
  return (medium == StorageMedium::kMemory ? in_memory_ : on_disk_).Of(owner);
}

int64_t StorageQuotas::Quota(StorageMedium medium) const {
  if (medium == StorageMedium::kMemory) return QuotaOfMemory();
  // A durable actor has its state in memory while it is active. If that memory is low although idle
  // actors have left it, the large ones must stop growing.
  if (memory_.level() >= MemoryLevel::kLow) return std::min(QuotaOfDisk(), QuotaOfMemory());
  return QuotaOfDisk();
}

bool StorageQuotas::IsOver(StorageMedium medium, uint64_t owner, int64_t more_bytes) const {
  const int64_t bytes = BytesOf(medium, owner) + more_bytes;
  return bytes > kStorageQuotaMin && bytes > Quota(medium);
}

// Much of what is in memory is soon freed without a credit, so the counts may be too high.
// Therefore nobody is refused until half of the memory is used.
int64_t StorageQuotas::QuotaOfMemory() const {
  const auto limit = static_cast<int64_t>(memory_.limit_bytes());
  const auto used = static_cast<int64_t>(memory_.used_bytes());
  if (limit == 0 || 2 * used < limit) return INT64_MAX;
  const auto full = static_cast<int64_t>(memory_.BytesAt(MemoryLevel::kFull));
  return StorageQuotaFor(full - used, used, in_memory_.total());
}

int64_t StorageQuotas::QuotaOfDisk() const {
  const int64_t size = disk_size_, free = disk_free_, counted = on_disk_.total();
  if (size == 0) return INT64_MAX;
  // The record store refuses all growth while about this much is still free, which it needs for a
  // checkpoint and a compaction (P3.32).
  const int64_t reserved =
      std::min<int64_t>(size / 8, 96 << 20) + std::min<int64_t>(counted, 512 << 20);
  return StorageQuotaFor(free - reserved, size - free, counted);
}

void StorageQuotas::Look() {
  const absl::Time now = machine_->control().clock().Now();
  Fade(now);
  // Simulated machines have no files, and no figures of their disks.
  if (now < next_disk_look_ || (on_disk_.total() == 0 && !has_unsaved_) ||
      machine_->files_path().value_or("").empty())
    return;
  next_disk_look_ = absl::InfiniteFuture();
  auto plan_next = [this] {
    next_disk_look_ = machine_->control().clock().Now() + kLookAtDiskEvery;
  };
  // After an error, such as a full disk, a later look tries again.
  auto looked = LookAtDisk().catch_([this](kj::Exception&&) { has_unsaved_ = true; });
  disk_look_ =
      std::make_unique<kj::Promise<void>>(looked.then(kj::mv(plan_next)).eagerlyEvaluate(nullptr));
}

// Counts also halve while they exceed all that is in use, such as after an operator has erased the
// actors of a large owner. For the disk, LookAtDisk() does that, when its figures are fresh.
void StorageQuotas::Fade(absl::Time now) {
  const bool is_due = now >= next_halving_;
  if (is_due || next_halving_ == absl::InfiniteFuture()) next_halving_ = now + kHalveCountsEvery;
  const auto used = static_cast<int64_t>(memory_.used_bytes());
  if ((is_due && QuotaOfMemory() == INT64_MAX) || (used > 0 && in_memory_.total() > used))
    in_memory_.Halve();
  if (is_due && 2 * disk_free_ > disk_size_) HalveOnDisk();
}

void StorageQuotas::HalveOnDisk() {
  if (on_disk_.total() == 0) return;
  on_disk_.Halve();
  has_unsaved_ = true;
}

kj::Promise<void> StorageQuotas::LookAtDisk() {
  const auto figures = std::make_shared<MachineFigures>();
  return machine_->Offload([machine = machine_, figures] { *figures = machine->figures(); })
      .then([this, figures]() -> kj::Promise<void> {
        disk_free_ = static_cast<int64_t>(figures->disk_free);
        disk_size_ = static_cast<int64_t>(figures->disk_size);
        if (disk_size_ > 0 && on_disk_.total() > disk_size_ - disk_free_) HalveOnDisk();
        const absl::Time now = machine_->control().clock().Now();
        if (now < next_saving_ || !has_unsaved_.exchange(false)) return kj::READY_NOW;
        next_saving_ = now + kSaveCountsEvery;
        return machine_->data_directory()->Write(kStorageQuotasFile, on_disk_.Save());
      });
}

}  // namespace troupe
