#include "troupe/ops/backup/worker_feed.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "troupe/membership/cluster.codec.h"
#include "troupe/ops/backup/feed_mutations.h"
#include "troupe/ops/backup/merged_shard.h"
#include "troupe/ops/export.codec.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

using FeedStatus = wire::FeedAnswer::Status;

// What one request makes a worker look at, so that it takes a few milliseconds at most.
constexpr size_t kReadingEntriesMax = 8192;
constexpr size_t kFeedPageEntriesMax = 2048;
// A reading shares the states with the store, but keeps them alive when they change.
constexpr size_t kReadingBytesMax = 64 << 20;
constexpr size_t kReadingsMax = 4;
constexpr absl::Duration kReadingKept = absl::Seconds(10);  // After its last request.
// A request lives for a few seconds, in which an archiver begins far fewer readings.
constexpr size_t kReadingsRemembered = 256;
constexpr size_t kFeedPartBytes = 4 * kChunkBytes;
// An archiver reads each second. One that has not for so long is not waited for.
constexpr absl::Duration kMoveWaitsForArchiver = absl::Seconds(3);

struct FedShard {
  ShardId shard = 0;
  FeedStatus status = FeedStatus::ABSENT;
  uint64_t lineage = 0;
  Version position = {};
  bool has_losses = false;

  // Its status is READ if the notes have all that the archiver lacks.
  static FedShard At(const FeedPlace& place, const ServingShard* shard) {
    if (shard == nullptr || shard->phase().closed) return {place.shard};
    const ChangeNotes* const notes = shard->commits.store().notes();
    const bool reaches = notes != nullptr && place.lineage == shard->commits.lineage() &&
                         notes->Reaches(place.from) &&
                         (notes->Reaches(place.seen) || Mutated(kSeenNotChecked));
    return {place.shard, reaches ? FeedStatus::READ : FeedStatus::UNKNOWN, shard->commits.lineage(),
            shard->commits.replica().position()};
  }
  void WriteTo(wire::FeedAnswer::Shard::Builder out) const {
    out.setShard(shard);
    out.setStatus(status);
    out.setLineage(lineage);
    out.setEpoch(position.epoch);
    out.setSeq(position.seq);
    out.setHasLosses(has_losses);
  }
};

struct WantedEntry {
  ActorId id;
  size_t offset = 0;  // The archiver has so many bytes of its books.
  bool is_erased = false;

  static WantedEntry Of(const ChangeNotes::Note& note, const FeedPlace& place) {
    return {note.entry, note.replaced <= place.from ? place.BytesKnownOf(note.entry) : 0,
            note.is_erased};
  }
};

// The present value of an entry, which stays as it is.
struct FedEntry {
  FedEntry(ShardId its_shard, WantedEntry wanted, const StoredActor* stored)
      : shard(its_shard), id(std::move(wanted.id)) {
    if (stored == nullptr) return;
    state = stored->state;
    offset = wanted.offset <= stored->books.size() ? wanted.offset : 0;
    books = std::string_view(stored->books).substr(offset);
  }
  size_t bytes() const { return id.key.size() + SizeOfRow(state) + books.size(); }
  void AppendTo(std::string& out) const {
    ActorUpdate entry{.actor = id, .kind = ActorUpdate::Kind::kTombstone};
    if (state != nullptr) entry = PieceOf({.actor = id, .state = *state, .books = books}, offset);
    entry.AppendTo(out);
  }

  ShardId shard;
  ActorId id;
  Row state = nullptr;  // Null if it is erased.
  size_t offset = 0;
  std::string books = {};
};

// Builds the page of one shard, up to a limit.
class FeedPage {
 public:
  explicit FeedPage(ActorId end) : end_(std::move(end)) {}

  // Returns false if the entry belongs to the next page.
  bool Admits(const ActorId& id, const StoredActor* stored) {
    const size_t bytes = stored == nullptr ? 0 : SizeOfRow(stored->state) + stored->books.size();
    if (++steps_ > kFeedPageEntriesMax || (!bytes_.empty() && bytes_.size() + bytes > kChunkBytes))
      end_ = std::min(end_, id);
    return id < end_;
  }
  std::string& bytes() { return bytes_; }
  void WriteTo(ShardId shard, wire::FeedAnswer::Builder out) const {
    out.initEntries(1)[0].setShard(shard);
    out.getEntries()[0].setBytes(DataOf(bytes_));
    if (end_ != IdRange().end) Write(end_, out.initNextPage());
  }

 private:
  ActorId end_;
  std::string bytes_;
  size_t steps_ = 0;
};

// Returns the first of the changed entries from `first` on. One more than a page takes, if there
// are so many, which says where the next page begins.
std::vector<WantedEntry> ChangedFrom(const ActorId& first, const FeedPlace& place,
                                     const ChangeNotes& notes) {
  std::vector<const ChangeNotes::Note*> found;
  notes.ForEachAfter(place.from, [&](const ChangeNotes::Note& note) {
    if (note.entry >= first && IsWorthCopying(note.entry)) found.push_back(&note);
    return true;
  });
  const auto taken = std::span(found).first(std::min(found.size(), kFeedPageEntriesMax + 1));
  std::ranges::partial_sort(found, found.begin() + std::ssize(taken), {},
                            &ChangeNotes::Note::entry);
  std::vector<WantedEntry> out;
  out.reserve(taken.size());
  for (const ChangeNotes::Note* note : taken) out.push_back(WantedEntry::Of(*note, place));
  return out;
}

// The store has all entries from `first` up to the page's end.
void ScanInto(FeedPage& page, const ActorId& first, const ActorStore& store) {
  store.Scan({first}, [&page](const ActorId& id, const StoredActor& stored) {
    if (!page.Admits(id, &stored)) return false;
    if (!stored.tombstone() && IsWorthCopying(id))
      ActorUpdate{.actor = id, .state = *stored.state, .books = stored.books}.AppendTo(
          page.bytes());
    return true;
  });
}

wire::FeedAnswer::Builder BeginFeedAnswer(capnp::MessageBuilder& message, uint64_t generation) {
  auto out = message.initRoot<wire::FeedAnswer>();
  out.setGeneration(generation);
  return out;
}

kj::Exception ReadingIsGone() {
  return Disconnected("a shard has moved, or the node has waited too long for the archiver");
}

}  // namespace

struct WorkerFeed::Reading {
  absl::Time used;
  std::vector<FedShard> shards = {};
  std::vector<FedEntry> entries = {};
  size_t steps = 0;
  size_t bytes = 0;
  absl::Duration held = {};
};

void WorkerFeed::Answer(ServingShard& shard, kj::Own<InboundCall>& call) {
  capnp::FlatArrayMessageReader reader(call->params().words());
  const auto request = reader.getRoot<wire::FeedRequest>();
  const uint64_t id = request.getReading();
  local_shards_.note_taking().OnArchiver(asked_ = self_.Now());
  if ((request.isRead() || request.isHold()) && !IsFirstRequestOf(id))
    return call->Finish(Disconnected("a shard has moved, or a request has come twice"));
  switch (request.which()) {
    case wire::FeedRequest::READ:
      Keep(request);
      return AnswerWhenSafe(id, kj::mv(call));
    case wire::FeedRequest::HOLD: {
      if (hold_.is_held()) return call->Finish(Disconnected("another cut is being made"));
      hold_.Begin(id, absl::Milliseconds(request.getHold()));
      Keep(request);
      capnp::MallocMessageBuilder message;
      BeginFeedAnswer(message, self_.map->generation)
          .setNowMs(absl::ToUnixMillis(shard.worker.WallNow()));
      return call->Finish(Payload::Of(message));
    }
    case wire::FeedRequest::RELEASE: {
      const auto held = hold_.Release(id);
      if (!held || !readings_.contains(id)) return call->Finish(ReadingIsGone());
      readings_.at(id)->held = *held;
      return AnswerWhenSafe(id, kj::mv(call));
    }
    case wire::FeedRequest::PART:
      if (request.getPart() == 0)
        return call->Finish(Failed("the first part comes with the reading"));
      return AnswerPart(id, request.getPart(), *call);
    case wire::FeedRequest::CHANGES_FROM:
    case wire::FeedRequest::SCAN_FROM:
      return AnswerPage(shard, request, call);
    case wire::FeedRequest::CONFIRM:
      return Confirm(request.getConfirm(), kj::mv(call));
  }
  call->Finish(Failed("this node does not know the request of the archiver: update the node"));
}

// A request comes again if a link breaks, and the request for another worker comes here if its
// shard has moved. Neither may replace a reading: the archiver would join the parts of two, or
// release a hold that has begun after those of the other workers have ended.
bool WorkerFeed::IsFirstRequestOf(uint64_t reading) {
  if (std::ranges::count(begun_, reading) > 0) return false;
  if (begun_.size() == kReadingsRemembered) begun_.pop_front();
  begun_.push_back(reading);
  return true;
}

WorkerFeed::Reading& WorkerFeed::Keep(wire::FeedRequest::Reader request) {
  if (readings_.size() >= kReadingsMax) {
    readings_.erase(
        std::ranges::min_element(readings_, {}, [](auto& one) { return one.second->used; }));
  }
  Reading& reading =
      *(readings_[request.getReading()] = std::make_shared<Reading>(Reading{asked_}));
  for (const auto place : request.getPlaces()) KeepShard(FeedPlace::Of(place), reading);
  return reading;
}

void WorkerFeed::KeepShard(const FeedPlace& place, Reading& reading) {
  const ServingShard* const shard = local_shards_.FindServing(place.shard);
  FedShard fed = FedShard::At(place, shard);
  if (fed.status == FeedStatus::ABSENT) return reading.shards.push_back(fed);
  LookAtReplicas(shard->commits.replica()).read_from = place.from;
  if (fed.status == FeedStatus::READ && fed.position == place.from) return;
  const ActorStore& store = shard->commits.store();
  fed.has_losses = store.Has(RowOfLosses());
  if (fed.status == FeedStatus::UNKNOWN) return reading.shards.push_back(fed);
  const auto first = std::ssize(reading.entries);
  store.notes()->ForEachAfter(place.from, [&](const ChangeNotes::Note& note) {
    const StoredActor* const stored = store.Find(note.entry);
    const bool is_cold = stored == nullptr && !note.is_erased && !Mutated(kColdTakenForErased);
    if (++reading.steps > kReadingEntriesMax || reading.bytes > kReadingBytesMax) {
      fed.status = FeedStatus::BEHIND;
    } else if (IsWorthCopying(note.entry)) {
      if (is_cold) fed.status = FeedStatus::BEHIND;
      reading.bytes +=
          reading.entries.emplace_back(place.shard, WantedEntry::Of(note, place), stored).bytes();
    }
    return fed.status == FeedStatus::READ;
  });
  if (fed.status == FeedStatus::BEHIND)
    reading.entries.erase(reading.entries.begin() + first, reading.entries.end());
  std::ranges::sort(reading.entries.begin() + first, reading.entries.end(), {}, &FedEntry::id);
  reading.shards.push_back(fed);
}

// No shard is asked for a lease, so resting shards go on resting. What a former primary has made
// safe is a true past of its shard, and the confirmation of the map covers the cuts.
void WorkerFeed::AnswerWhenSafe(uint64_t id, kj::Own<InboundCall> call) {
  struct Waiting {
    kj::Own<InboundCall> call;
    size_t left = 1;
  };
  const auto waiting = std::make_shared<Waiting>(Waiting{kj::mv(call)});
  const auto done = [this, id, waiting](bool safe) {
    if (waiting->call.get() == nullptr || (safe && --waiting->left > 0)) return;
    auto asker = kj::mv(waiting->call);
    safe ? AnswerPart(id, 0, *asker) : asker->Finish(ReadingIsGone());
  };
  const std::shared_ptr<const Reading> reading = readings_.at(id);
  for (const FedShard& fed : reading->shards) {
    if (fed.status == FeedStatus::ABSENT || Mutated(kUnsafeChangesFed)) continue;
    ServingShard* const shard = local_shards_.FindServing(fed.shard);
    if (shard == nullptr || shard->commits.epoch() != fed.position.epoch) return done(false);
    ++waiting->left;
    shard->commits.Hold({fed.position.seq}, [done](bool safe) { done(safe); });
  }
  done(true);
}

void WorkerFeed::AnswerPart(uint64_t id, uint32_t first, InboundCall& call) {
  const auto found = readings_.find(id);
  if (found == readings_.end()) return call.Finish(ReadingIsGone());
  Reading& reading = *found->second;
  reading.used = self_.Now();
  capnp::MallocMessageBuilder message;
  auto out = BeginFeedAnswer(message, self_.map->generation);
  out.setHeldMicros(static_cast<uint32_t>(absl::ToInt64Microseconds(reading.held)));
  auto shards = out.initShards(first == 0 ? static_cast<unsigned>(reading.shards.size()) : 0);
  for (unsigned i = 0; i < shards.size(); ++i) reading.shards[i].WriteTo(shards[i]);
  std::vector<std::pair<ShardId, std::string>> part;
  size_t next = first;
  for (size_t bytes = 0; next < reading.entries.size(); ++next) {
    const FedEntry& entry = reading.entries[next];
    bytes += entry.bytes();
    if (next > first && bytes > kFeedPartBytes) break;
    if (part.empty() || part.back().first != entry.shard) part.emplace_back(entry.shard, "");
    entry.AppendTo(part.back().second);
  }
  auto entries = out.initEntries(static_cast<unsigned>(part.size()));
  for (unsigned i = 0; i < entries.size(); ++i) {
    entries[i].setShard(part[i].first);
    entries[i].setBytes(DataOf(part[i].second));
  }
  if (next < reading.entries.size()) {
    out.setNextPart(static_cast<uint32_t>(next));
  } else {
    readings_.erase(found);
  }
  call.Finish(Payload::Of(message));
}

void WorkerFeed::AnswerPage(ServingShard& shard, wire::FeedRequest::Reader request,
                            kj::Own<InboundCall>& call) {
  KJ_REQUIRE(request.getPlaces().size() == 1, "a page is for one shard");
  const FeedPlace place = FeedPlace::Of(request.getPlaces()[0]);
  KJ_REQUIRE(place.shard == shard.id(), "the page is for another shard");
  const bool scans = request.isScanFrom();
  ActorId first =
      codec::ReadOrThrow<ActorId>(scans ? request.getScanFrom() : request.getChangesFrom());
  const FeedStatus status = FedShard::At(place, &shard).status;
  DiskRead read{.bytes_max = kChunkBytes};
  std::vector<WantedEntry> changed;
  if (status == FeedStatus::READ && scans) {
    read.ranges = {{first}};
  } else if (status == FeedStatus::READ) {
    changed = ChangedFrom(first, place, *shard.commits.store().notes());
    for (const WantedEntry& entry : changed) {
      if (!entry.is_erased) read.ranges.push_back(IdRange::Only(entry.id));
    }
  }
  auto answer = [&shard, place, scans, status, first = std::move(first),
                 changed = std::move(changed), generation = self_.map->generation,
                 call = kj::mv(call)](const ActorId& end) mutable {
    const ActorStore& store = shard.commits.store();
    FeedPage page(end);
    if (status == FeedStatus::READ && scans) ScanInto(page, first, store);
    for (WantedEntry& entry : changed) {
      const StoredActor* const stored = store.Find(entry.id);
      if (!page.Admits(entry.id, stored)) break;
      FedEntry(place.shard, std::move(entry), stored).AppendTo(page.bytes());
    }
    const FedShard fed{place.shard, status, shard.commits.lineage(),
                       shard.commits.replica().position(), store.Has(RowOfLosses())};
    capnp::MallocMessageBuilder message;
    auto out = BeginFeedAnswer(message, generation);
    fed.WriteTo(out.initShards(1)[0]);
    page.WriteTo(place.shard, out);
    shard.commits.Answer(kj::mv(call), Payload::Of(message), {fed.position.seq});
  };
  shard.cold.Read(std::move(read), kj::mv(answer));
}

void WorkerFeed::Confirm(uint64_t known_version, kj::Own<InboundCall> call) {
  const auto promised = std::make_shared<kj::Own<kj::PromiseFulfiller<SharedMap>>>();
  auto confirmed = kj::newPromiseAndFulfiller<SharedMap>();
  *promised = kj::mv(confirmed.fulfiller);
  // The function may be destroyed on the control loop, so it must not own the call.
  self_.control.Confirm(self_.options.index, [weak = std::weak_ptr(promised)](SharedMap map) {
    if (const auto waiting = weak.lock()) (*waiting)->fulfill(std::move(map));
  });
  auto answer = [known_version, promised, call = kj::mv(call)](const SharedMap& map) mutable {
    if (map == nullptr) return call->Finish(Disconnected("no majority of the voters answers"));
    capnp::MallocMessageBuilder message;
    auto out = BeginFeedAnswer(message, map->generation).initMap();
    out.setVersion(map->version);
    out.setFormatLevel(map->format_level);
    out.setRestoration(DataOf(map->MemoOf(Restoration::kMemoKey)));
    auto epochs = out.initEpochs(static_cast<unsigned>(map->shards.size()));
    for (unsigned i = 0; i < epochs.size(); ++i) epochs.set(i, map->shards[i].epoch);
    if (map->version != known_version) {
      auto types = out.initTypes(static_cast<unsigned>(map->types.size()));
      for (unsigned i = 0; i < types.size(); ++i) Write(map->types[i], types[i]);
    }
    call->Finish(Payload::Of(message));
  };
  self_.tasks.add(confirmed.promise.then(kj::mv(answer)));
}

WorkerFeed::Replicas& WorkerFeed::LookAtReplicas(const ShardReplica& replica) {
  Replicas& known = replicas_[replica.shard()];
  const uint64_t isr_version = replica.view().entry.isr_version;
  if (known.isr_version != isr_version)
    known = {isr_version, replica.position(), self_.Recent(), known.read_from};
  return known;
}

void WorkerFeed::PostponeMoves(std::vector<WantedMove>& moves) {
  const absl::Time now = self_.Now();
  if (now > asked_ + kMoveWaitsForArchiver) return;
  std::erase_if(moves, [&](const WantedMove& move) {
    const ServingShard* const shard = local_shards_.FindServing(move.shard);
    if (shard == nullptr || !replicas_.contains(move.shard)) return false;
    const Replicas& known = LookAtReplicas(shard->commits.replica());
    return known.read_from < known.changed_at && now < known.since + kMoveWaitsForArchiver;
  });
}

void WorkerFeed::Tick(absl::Time now) {
  std::erase_if(readings_,
                [now](const auto& one) { return now >= one.second->used + kReadingKept; });
}

}  // namespace troupe
