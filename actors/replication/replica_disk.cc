#include "troupe/actors/replication/replica_disk.h"

#include <algorithm>

#include "troupe/runtime/invariant.h"

namespace troupe {
namespace {

constexpr size_t kEntryBytes = 56;  // What an image takes beside its key and contents.

DiskRead PageOfVersions(PendingRead::Of of, ActorId first = {}, uint64_t number = 0) {
  constexpr size_t kPageBytes = 1 << 20;
  DiskRead read{.bytes_max = kPageBytes, .versions_only = true, .number = number};
  if (of == PendingRead::Of::kChanges) {
    read.list_from = std::move(first);
  } else {
    read.ranges = {{std::move(first)}};
  }
  return read;
}

}  // namespace

DiskWrite& ReplicaDisk::BeginWrite(const ActorStore& store, uint64_t lineage, Version position) {
  DiskWrite& write = unbegun_.emplace_back();
  write.number = ++last_number_;
  write.starts_over = std::exchange(starts_over_, false);
  write.lineage = lineage;
  write.position = position;
  write.mark = store.mark();
  write.listed_since = changes_.since_on_disk();
  return write;
}

void ReplicaDisk::Record(absl::Time now, const Updates& updates, const ActorStore& store,
                         uint64_t lineage, Version position) {
  DiskWrite& write = BeginWrite(store, lineage, position);
  write.updates = updates;
  write.mends = std::exchange(mends_, false);
  book_.OnEntry(updates, store);
  if (book_.changed_bytes() >= kUnwrittenImageBytesMax) Checkpoint(now, store, lineage, position);
}

void ReplicaDisk::OnChunk(absl::Time now, const ActorStore& store, uint64_t lineage,
                          Version position) {
  // Each checkpoint writes the carried actors again, so the new ones must outweigh them.
  const size_t least = std::max(resident_bytes_ / 2, book_.image_bytes() / 2);
  if (IsLarge(store) && book_.changed_bytes() > least) Checkpoint(now, store, lineage, position);
}

void ReplicaDisk::Tidy(absl::Time now, const ActorStore& store, uint64_t lineage, Version position,
                       Memory memory) {
  const bool rests = std::exchange(last_at_tidy_, last_number_) == last_number_;
  const bool frees_memory =
      IsLarge(store) && book_.has_changes() && book_.image_bytes() >= resident_bytes_ / 2;
  const bool erases = book_.has_erasures() || changes_.IsOutdated(now);
  const bool pays = book_.replay_bytes() >= book_.image_bytes();
  const bool due = rests ? store.mark() >= position && (frees_memory || erases)
                         : frees_memory && (pays || memory == Memory::kShort);
  if (due && begun_checkpoints_.empty()) Checkpoint(now, store, lineage, position);
}

void ReplicaDisk::Checkpoint(absl::Time now, const ActorStore& store, uint64_t lineage,
                             Version position) {
  DiskWrite& write = BeginWrite(store, lineage, position);
  write.kind = DiskWrite::Kind::kCheckpoint;
  write.has_cold_actors = store.partial();
  if (damage_ != nullptr) write.damage = damage_->Encode();
  book_.PlanCheckpoint(now, store, write);
  Imaged& imaged = imaged_.emplace_back(Imaged{write.number, write.erased});
  for (const ActorUpdate& image : write.images) imaged.actors.emplace_back(image.actor);
  for (const ActorId& actor : imaged.actors) unsettled_[actor] = write.number;
  changes_.Plan(now, imaged.actors.size(), write);
  write.listed_since = changes_.since_on_disk();
}

void ReplicaDisk::StartOver() {
  book_ = DiskBook();
  changes_ = ChangeList();
  damage_ = nullptr;
  starts_over_ = true;
  reads_.clear();
  swept_ = false;
}

void ReplicaDisk::Take(absl::Duration now, ReplicaEffects& out) {
  for (DiskWrite& write : unbegun_) {
    const size_t bytes = write.updates.bytes().size() + write.images.bytes().size();
    waiting_bytes_ += bytes;
    (write.kind == DiskWrite::Kind::kEntry ? begun_entries_ : begun_checkpoints_)
        .push_back({write.number, write.position, bytes, now});
    out.write.push_back(std::move(write));
  }
  unbegun_.clear();
  for (DiskRead& read : unbegun_reads_) out.read.push_back(std::move(read));
  unbegun_reads_.clear();
}

void ReplicaDisk::OnWritten(uint64_t number) {
  const bool checkpoint = std::ranges::count(begun_checkpoints_, number, &Begun::number) > 0;
  auto& begun = checkpoint ? begun_checkpoints_ : begun_entries_;
  // On a busy loop, the notice of a later write can arrive first, and has then covered this one.
  if (std::ranges::find(begun, number, &Begun::number) == begun.end()) return;
  for (; !begun.empty() && begun.front().number <= number; begun.pop_front()) {
    if (!checkpoint) written_ = begun.front().position;
    waiting_bytes_ -= begun.front().bytes;
  }
  if (checkpoint) last_done_ = number;
}

std::optional<absl::Duration> ReplicaDisk::waiting_since() const {
  if (begun_entries_.empty()) return std::nullopt;
  return begun_entries_.front().since;
}

// ---- Actors that are on disk only

OwnedRead ReplicaDisk::Read(DiskRead read, PendingRead::Then then) {
  using enum PendingRead::Of;
  const auto of = read.list_from       ? kChanges
                  : read.versions_only ? kAllVersions
                  : read.snapshot      ? kSnapshot
                                       : kImages;
  auto pending = std::make_shared<PendingRead>(PendingRead{std::move(then), last_done_, of});
  reads_[read.number = ++last_read_] = pending;
  unbegun_reads_.push_back(std::move(read));
  return pending;
}

OwnedRead ReplicaDisk::ReadVersions(PendingRead::Then then) {
  return Read(PageOfVersions(PendingRead::Of::kAllVersions), std::move(then));
}

OwnedRead ReplicaDisk::ReadChanges(const std::vector<Report::Entry>& reported,
                                   PendingRead::Then then) {
  DiskRead read = PageOfVersions(PendingRead::Of::kChanges);
  for (const Report::Entry& entry : reported) read.ranges.push_back(IdRange::Only(entry.actor));
  return Read(std::move(read), std::move(then));
}

void ReplicaDisk::OnRead(absl::Time now, uint64_t number, const ReadImages& read, ActorStore& store,
                         ReplicaEffects& out) {
  const auto found = reads_.find(number);
  const OwnedRead pending = found == reads_.end() ? nullptr : found->second.lock();
  if (pending == nullptr) return;
  switch (pending->of) {
    case PendingRead::Of::kAllVersions:
    case PendingRead::Of::kChanges:
      pending->versions.push_back(read.images);
      if (read.rest)
        return unbegun_reads_.push_back(PageOfVersions(pending->of, *read.rest, number));
      // The read stays in reads_, so that actors that change remain shadowed while its owner uses
      // the versions.
      break;
    case PendingRead::Of::kImages:
      for (const ActorUpdate& image : read.images) {
        if (Shadows(image.actor)) continue;
        store.Fill(now, image);
        (IsColdRow(image.actor) ? fetched_ : released_).emplace_back(image.actor);
      }
      [[fallthrough]];
    case PendingRead::Of::kSnapshot:
      reads_.erase(found);
  }
  pending->done = true;
  std::exchange(pending->then, nullptr)(now, read, out);
}

bool ReplicaDisk::IsReading() const {
  return std::ranges::any_of(reads_, [](const auto& entry) {
    const OwnedRead read = entry.second.lock();
    return read != nullptr && !read->done;
  });
}

std::vector<Report::Entry> ReplicaDisk::ListAll(const PendingRead& listing,
                                                const ActorStore& store) const {
  std::vector<Report::Entry> out = store.ListAll();
  const auto add = [&](ActorView actor, Version version) {
    if (store.FindWithTombstones(actor) == nullptr) out.push_back({ActorId(actor), version});
  };
  const auto in_memory = std::ssize(out);
  for (const Updates& page : listing.versions) {
    for (const ActorUpdate& image : page) {
      const bool erased = image.kind == ActorUpdate::Kind::kTombstone;
      if (!Shadows(image.actor)) add(image.actor, erased ? Version() : image.version);
    }
  }
  if (listing.of == PendingRead::Of::kAllVersions) {
    std::ranges::inplace_merge(out, out.begin() + in_memory, {}, &Report::Entry::actor);
    return out;
  }
  ForEachShadowed([&](const ActorId& actor) { add(actor, {}); });
  std::ranges::sort(out, {}, &Report::Entry::actor);
  out.erase(std::ranges::unique(out, {}, &Report::Entry::actor).begin(), out.end());
  return out;
}

void ReplicaDisk::ForEachShadowed(absl::FunctionRef<void(const ActorId&)> visit) const {
  book_.ForEachInLog(visit);
  for (const auto& [actor, write] : unsettled_) visit(actor);
}

std::shared_ptr<ActorStore::View> ReplicaDisk::OpenView(Version last_batch, const ActorStore& store,
                                                        RecordStore* records) const {
  auto view = std::make_shared<ActorStore::View>(last_batch,
                                                 store.partial() ? records->Snapshot() : nullptr);
  const auto keep = [&](const ActorId& actor, auto&&...) { view->Keep(actor, store.Find(actor)); };
  store.partial() ? ForEachShadowed(keep) : store.ForEach(keep);
  return view;
}

bool ReplicaDisk::IsLarge(const ActorStore& store) const {
  return store.partial() ||
         store.bytes() + store.key_bytes() + kEntryBytes * store.size() > resident_bytes_;
}

void ReplicaDisk::Release(const IdRange& range, const ActorStore& store) {
  if (!swept_) return;
  store.Scan(range, [this](const ActorId& actor, const StoredActor&) {
    released_.push_back(actor);
    return true;
  });
}

// Releases the actors whose images were written before the oldest pending read began.
void ReplicaDisk::Settle() {
  while (!reads_.empty() && reads_.begin()->second.expired()) reads_.erase(reads_.begin());
  const uint64_t settled = reads_.empty() ? last_done_ : reads_.begin()->second.lock()->last_write;
  for (; !imaged_.empty() && imaged_.front().number <= settled; imaged_.pop_front()) {
    for (ActorId& actor : imaged_.front().actors) {
      const auto at = unsettled_.find(actor);
      // Until its newest image is settled, an actor is protected from reads and eviction (P3.29).
      TROUPE_INVARIANT(at != unsettled_.end(), imaged_.front().number);
      if (at->second != imaged_.front().number) continue;
      unsettled_.erase(at);
      released_.push_back(std::move(actor));
    }
  }
  if (imaged_.empty() && unsettled_.capacity() > 0) unsettled_ = {};
}

void ReplicaDisk::Evict(ActorStore& store, absl::FunctionRef<bool(ActorView owner)> in_use) {
  Settle();
  if (!IsLarge(store)) {
    fetched_.clear();
    return released_.clear();
  }
  if (!std::exchange(swept_, true)) Release({}, store);
  const auto may_go = [this](ActorView entry) { return !Shadows(entry) && !IsShardsOwn(entry); };
  const auto is_shared = [&store](const ActorId& row) {
    const StoredActor* stored = store.Find(row);
    return stored != nullptr && stored->state.use_count() > 1;
  };
  for (const ActorId& row : std::exchange(fetched_, {})) {
    if (may_go(row)) store.Evict(row);
  }
  for (const ActorId& actor : std::exchange(released_, {})) {
    if (!may_go(actor)) continue;
    if ((IsColdRow(actor) && !is_shared(actor)) || !in_use(actor)) store.Evict(actor);
  }
}

}  // namespace troupe
