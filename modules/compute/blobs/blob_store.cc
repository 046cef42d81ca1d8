#include "troupe/compute/blobs/blob_store.h"

#include "absl/strings/str_cat.h"
#include "troupe/compute/blobs/blob_placement.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/service_budget.h"

namespace troupe {

// The replicas that earlier processes have left, and an error if some could not be read.
struct FoundBlobs {
  absl::Status status;
  std::map<Id128, std::pair<BlobInfo, std::shared_ptr<BlobFile>>> replicas;
};

namespace {

// A node remembers this many erased blobs, which takes 13 MB. It refuses replicas of them, and
// tells their holders.
constexpr size_t kErasedBlobsMax = 1 << 18;
constexpr absl::Duration kBlobExpiryEvery = absl::Seconds(1);
constexpr size_t kBlobHoldsMax = 64;  // Far more backups than anybody makes at a time.

BlobStore::Reading ReadBlobReplica(BlobFile& file, const Blob& blob, uint64_t offset, uint64_t size,
                                   BlobCheck check) {
  auto piece = ReadBlobPiece(file, blob, offset, size);
  if (!piece.ok()) {
    return {{absl::IsDataLoss(piece.status()) ? BlobAnswer::kDamaged : BlobAnswer::kLater,
             std::string(piece.status().message())}};
  }
  if (check == BlobCheck::kNo) return {{}, *std::move(piece)};
  const uint64_t intact = IntactBlobBytes(blob.id, offset, piece->bytes.bytes(), piece->sums);
  piece->bytes = piece->bytes.Slice(0, intact);
  return {{intact == size ? BlobAnswer::kYes : BlobAnswer::kDamaged}, *std::move(piece)};
}

bool IsIntactBlobReplica(BlobFile& file, const Blob& blob) {
  for (uint64_t at = 0; at < blob.size; at += kBlobGetPieceBytes) {
    const uint64_t size = std::min(kBlobGetPieceBytes, blob.size - at);
    const auto read = ReadBlobReplica(file, blob, at, size, BlobCheck::kYes);
    if (read.verdict.answer != BlobAnswer::kYes) return false;
  }
  return true;
}

// A blob has two files if the process has died while it replaced a damaged replica. A file is
// removed only if the other one is intact. Otherwise both stay on the disk, and the next start
// decides.
void AddFoundBlob(FoundBlobs& found, const BlobInfo& info, std::shared_ptr<BlobFile> file) {
  const auto [entry, is_first] = found.replicas.try_emplace(info.blob.id, info, file);
  if (is_first) return;
  auto& [first_info, first_file] = entry->second;
  if (IsIntactBlobReplica(*first_file, first_info.blob)) {
    file->SetFate(BlobFile::Fate::kRemove);
  } else if (IsIntactBlobReplica(*file, info.blob)) {
    first_file->SetFate(BlobFile::Fate::kRemove);
    entry->second = {info, std::move(file)};
  }
}

// Removes the files that are unfinished or have a damaged label.
FoundBlobs FindBlobs(BlobFiles& files) {
  auto listed = files.List();
  FoundBlobs found{listed.status(), {}};
  if (!listed.ok()) return found;
  for (auto& file : *listed) {
    if (const auto info = ReadBlobLabel(*file); info.ok()) {
      AddFoundBlob(found, *info, std::move(file));
    } else if (absl::IsDataLoss(info.status())) {
      file->SetFate(BlobFile::Fate::kRemove);
    } else {
      found.status = info.status();
    }
  }
  return found;
}

// Returns how much longer than BlobInfo::keep_unread() a node keeps a replica that nobody reads.
// The blob may have been read on another node without this node knowing: nodes tell each other
// about reads of a blob at most once in the returned time.
absl::Duration UnannouncedReadTime(const BlobInfo& info) {
  return info.replicas > 1 ? info.keep_unread() / 4 : absl::ZeroDuration();
}

absl::Time BlobExpiry(const BlobInfo& info, absl::Time read_at) {
  return read_at + (info.keep_unread() + UnannouncedReadTime(info));
}

}  // namespace

BlobStore::BlobStore(Host& host, std::shared_ptr<BlobFiles> files, Hooks hooks)
    : host_(host),
      files_(std::move(files)),
      hooks_(std::move(hooks)),
      tasks_(host.log(), "blob store failed"),
      loading_(Load().AsPromise().fork()) {
  tasks_.add(ExpireForEver());
}

kj::Promise<void> BlobStore::Ready() {
  if (loaded_) return kj::READY_NOW;
  return loading_.addBranch();
}

Task<void> BlobStore::Load() {
  auto found = std::make_shared<FoundBlobs>();
  auto finding = OnDisk([found, files = files_] { *found = FindBlobs(*files); });
  co_await finding;
  if (!found->status.ok()) {
    host_.log().Warning("blobs cannot be read", {{"reason", found->status.message()}});
  }
  for (auto& [id, replica] : found->replicas) {
    auto& [info, file] = replica;
    Insert(info, std::move(file));
    hooks_.offer(id);
    // After a power failure, a file that was never synced may lack some of its bytes.
    if (!info.durable) hooks_.check(id);
  }
  loaded_ = true;
}

BlobStore::Replica* BlobStore::Find(Id128 id) {
  const auto found = replicas_.find(id);
  return found == replicas_.end() ? nullptr : &found->second;
}

BlobStore::Replica& BlobStore::Insert(const BlobInfo& info, std::shared_ptr<BlobFile> file) {
  const Id128 id = info.blob.id;
  if (replicas_.contains(id)) tasks_.add(Drop(id));
  const absl::Time now = host_.clock().Now(), end = BlobExpiry(info, now);
  file->SetFate(BlobFile::Fate::kKeep);
  if (end != absl::InfiniteFuture()) expiries_.emplace(end, id);
  return replicas_[id] = {info, std::move(file), now, now, end};
}

Task<BlobStore::Reading> BlobStore::Read(Blob blob, uint64_t offset, uint64_t size, BlobCheck check,
                                         uint64_t hold) {
  const Replica* replica = Find(blob.id);
  if (replica == nullptr && holds_.contains(hold) && holds_.at(hold).kept.contains(blob.id)) {
    replica = &holds_.at(hold).kept.at(blob.id);
  }
  if (replica == nullptr || replica->info.blob.size != blob.size ||
      replica->info.blob.checksum != blob.checksum) {
    co_return Reading{{BlobAnswer::kMissing}};
  }
  auto reading = std::make_shared<Reading>();
  auto working = OnDisk([reading, file = replica->file, blob, offset, size, check] {
    *reading = ReadBlobReplica(*file, blob, offset, size, check);
  });
  co_await working;
  if (reading->verdict.answer == BlobAnswer::kDamaged) hooks_.check(blob.id);
  co_return std::move(*reading);
}

void BlobStore::Touch(Id128 id) {
  Replica* replica = Find(id);
  if (replica == nullptr) return;
  replica->read_at = host_.clock().Now();
  if (replica->info.replicas > 1 &&
      replica->read_at - replica->announced_at > UnannouncedReadTime(replica->info)) {
    replica->announced_at = replica->read_at;
    hooks_.offer(id);
  }
}

Task<void> BlobStore::Drop(Id128 id) {
  auto entry = replicas_.extract(id);
  if (entry.empty()) return kj::READY_NOW;
  Replica& replica = entry.mapped();
  expiries_.erase({replica.expires_at, id});
  replica.file->SetFate(BlobFile::Fate::kRemove);
  if (holds_.empty() || !IsDurableBlob(replica.info.blob)) return Release(std::move(replica.file));
  for (auto& [number, hold] : holds_) hold.kept[id] = replica;
  // If the process dies before the holds end, the next one must not take the file for a replica.
  return Offload([file = std::move(replica.file)] { WipeBlobLabel(*file).IgnoreError(); });
}

bool BlobStore::BeginHold(uint64_t hold) {
  if (holds_.size() < kBlobHoldsMax) holds_.try_emplace(hold);
  return RenewHold(hold);
}

bool BlobStore::RenewHold(uint64_t hold) {
  if (!holds_.contains(hold)) return false;
  holds_.at(hold).end = host_.clock().Now() + kBlobHoldTime;
  return true;
}

void BlobStore::EndHold(uint64_t hold) {
  auto entry = holds_.extract(hold);
  if (!entry.empty()) tasks_.add(Release(std::make_shared<Hold>(std::move(entry.mapped()))));
}

std::optional<std::vector<BlobInfo>> BlobStore::List(uint64_t hold, Id128 after) const {
  if (!holds_.contains(hold)) return std::nullopt;
  std::vector<BlobInfo> page;
  for (const auto* replicas : {&replicas_, &holds_.at(hold).kept}) {
    const size_t full = page.size() + kBlobsListedMax;
    for (auto at = replicas->upper_bound(after); at != replicas->end() && page.size() < full;
         ++at) {
      if (IsDurableBlob(at->second.info.blob)) page.push_back(at->second.info);
    }
  }
  std::ranges::sort(page, {}, &BlobInfo::blob);
  page.resize(std::min<size_t>(page.size(), kBlobsListedMax));
  return page;
}

Task<void> BlobStore::Erase(Id128 id) {
  if (erased_.insert(id).second) erased_order_.push_back(id);
  if (erased_order_.size() > kErasedBlobsMax) {
    erased_.erase(erased_order_.front());
    erased_order_.pop_front();
  }
  return Drop(id);
}

Task<void> BlobStore::ExpireForEver() {
  while (true) {
    auto sleep = host_.timer().afterDelay(ToKj(kBlobExpiryEvery));
    co_await sleep;
    for (auto next = holds_.begin(); next != holds_.end();) {
      const auto& [number, hold] = *next++;
      if (hold.end <= host_.clock().Now()) EndHold(number);
    }
    while (!expiries_.empty() && expiries_.begin()->first <= host_.clock().Now()) {
      const Id128 id = expiries_.extract(expiries_.begin()).value().second;
      Replica& replica = replicas_.at(id);
      // Nothing expires while a restored cluster is held.
      if (const auto& copy = ServiceBudget::Of(host_).copy; copy && copy->is_held)
        replica.read_at = host_.clock().Now();
      replica.expires_at = BlobExpiry(replica.info, replica.read_at);
      if (replica.expires_at > host_.clock().Now()) {
        expiries_.emplace(replica.expires_at, id);
      } else {
        auto dropping = Drop(id);
        co_await dropping;
      }
    }
  }
}

Task<void> BlobStore::Offload(std::function<void()> work) {
  auto entering = disk_.Enter();
  const auto pass = co_await entering;
  const auto shared = std::make_shared<std::function<void()>>(std::move(work));
  while (true) {
    auto working = host_.Offload([shared] { std::exchange(*shared, nullptr)(); });
    auto outcome = co_await Settled(working);
    if (outcome.ok()) co_return;
    if (*shared == nullptr) co_await Fail(kj::mv(outcome.error()));
    // The queue of Host::Offload() is full of other work. Tries again soon.
    auto sleep = host_.timer().afterDelay(10 * kj::MILLISECONDS);
    co_await sleep;
  }
}

Task<void> BlobStore::Release(std::shared_ptr<void> object) {
  return Offload([object = std::move(object)] {});
}

BlobWriter::BlobWriter(BlobStore& store, const BlobInfo& info) : store_(store) {
  // Two writers may write the same blob at a time.
  auto name = absl::StrCat(info.blob.id.ToString(), "-", absl::Hex(store.host_.RandomId().lo));
  draft_ = std::make_shared<BlobDraft>(BlobDraft{info, std::move(name)});
}

BlobWriter::~BlobWriter() {
  if (may_have_file_) store_.tasks_.add(store_.Release(std::move(draft_)));
}

Task<BlobVerdict> BlobWriter::Reserve() {
  return Run([](BlobDraft& draft, BlobFiles& files) { return draft.Reserve(files); });
}

Task<BlobVerdict> BlobWriter::Append(BlobPiece piece, BlobCheck check) {
  return Run([piece = std::move(piece), check](BlobDraft& draft, BlobFiles& files) {
    const auto bytes = piece.bytes.bytes();
    if (check == BlobCheck::kYes &&
        IntactBlobBytes(draft.info.blob.id, piece.offset, bytes, piece.sums) != bytes.size()) {
      return absl::InvalidArgumentError("the bytes have changed on their way to the node");
    }
    return draft.Append(files, piece);
  });
}

Task<BlobVerdict> BlobWriter::Run(std::function<absl::Status(BlobDraft&, BlobFiles&)> step) {
  if (auto admitted = Admit(); admitted.answer != BlobAnswer::kYes) co_return admitted;
  may_have_file_ = true;
  auto status = std::make_shared<absl::Status>();
  auto working = store_.OnDisk([status, step = std::move(step), draft = draft_,
                                files = store_.files_] { *status = step(*draft, *files); });
  co_await working;
  if (!status->ok()) {
    co_return BlobVerdict{
        absl::IsInvalidArgument(*status) ? BlobAnswer::kDamaged : BlobAnswer::kRefused,
        std::string(status->message())};
  }
  auto admitted = Admit();
  const auto* old = store_.Find(draft_->info.blob.id);
  // If a writer sends a blob again, the intact replica stays. So nobody can change a stored
  // replica.
  if (admitted.answer == BlobAnswer::kYes && draft_->written_bytes == draft_->info.blob.size &&
      (old == nullptr || old->damaged)) {
    store_.Insert(draft_->info, std::move(draft_->file));
    may_have_file_ = false;
  }
  co_return admitted;
}

BlobVerdict BlobWriter::Admit() const {
  if (store_.IsErased(draft_->info.blob.id)) return {BlobAnswer::kErased, "the blob is erased"};
  if (store_.closed()) return {BlobAnswer::kLater, "the node drains"};
  if (const auto* old = store_.Find(draft_->info.blob.id); old && old->info != draft_->info) {
    return {BlobAnswer::kRefused, "the node has another blob with this id"};
  }
  return {};
}

}  // namespace troupe
