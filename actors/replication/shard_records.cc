#include "troupe/actors/replication/shard_records.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/big_endian.h"
#include "troupe/actors/names/varint.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/map/placement.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// The key of a checkpoint's head is "c" and the shard, so that a start reads all heads at once. The
// other keys are "s", the shard and one of the letters below. Numbers are big-endian.
constexpr char kHeads = 'c';
constexpr char kShards = 's';
constexpr char kCarried = 'C';  // The value is the updates of all carried actors.
constexpr char kImage = 'I';    // The actor's id follows. The value is its image.
constexpr char kListed = 'K';   // The actor's id follows. The value has only its version.

// The head of a checkpoint as it is stored. An entry of the log has most of these fields, too.
struct ReplicaHead {
  uint64_t sequence;
  uint64_t lineage;  // 0 if the shard is erased.
  Version position;
  Version mark;
  Version listed_since;
  ShardId shard;
  uint32_t has_cold_actors;  // If set, a start need not try to read all images.
};

// This bit is set in the `shard` of a damaged replica's head, which its ReplicaDamage follows. A
// program that does not know it finds the head malformed, and so does not take the replica for a
// whole one.
constexpr ShardId kDamagedShardBit = 1u << 31;
// An entry with DiskWrite::mends has this mark, which is lower than that of any batch.
constexpr Version kMarkOfMending = {0, UINT64_MAX};

ReplicaHead ReplicaHeadOf(ShardId shard, uint64_t sequence, const DiskWrite& write) {
  return {sequence,
          write.lineage,
          write.position,
          write.mends ? kMarkOfMending : write.mark,
          write.listed_since,
          write.damage.empty() ? shard : shard | kDamagedShardBit,
          write.has_cold_actors};
}

// An entry is ten varints, and then its updates. The first is its sequence number, which is never
// 0. So a zero byte in its place is padding.
void AppendEntry(const ReplicaHead& head, std::string_view updates, std::string& log) {
  char bytes[10 * kVarintBytesMax];
  const char* const end =
      PutVarints(bytes, head.sequence, head.shard, head.lineage, head.position.epoch,
                 head.position.seq, head.mark.epoch, head.mark.seq, head.listed_since.epoch,
                 head.listed_since.seq, updates.size());
  log.append(bytes, end - bytes);
  log += updates;
}

bool TakeEntry(std::string_view& entries, ReplicaHead& head, std::string_view& updates) {
  VarintReader in(entries);
  head.sequence = in.Number();
  const uint64_t shard = in.Number();
  head.shard = static_cast<ShardId>(shard);
  head.lineage = in.Number();
  for (Version* version : {&head.position, &head.mark, &head.listed_since})
    *version = {in.Number(), in.Number()};
  updates = in.Bytes(in.Number());
  entries = in.rest();
  return in.ok() && shard < kShardsMax;
}

template <typename Number>
void Append(std::string& out, Number number) {
  out += ToBigEndian(number).substr(8 - sizeof number);
}

std::string PrefixOf(ShardId shard, char first = kShards) {
  std::string key(1, first);
  Append(key, static_cast<uint32_t>(shard));
  return key;
}

// Overwrites `key`, so that a scan needs no allocation for each record.
const std::string& SetKey(ShardId shard, char kind, ActorView actor, std::string& key) {
  constexpr size_t kKindAt = 1 + sizeof(uint32_t), kKeyAt = kKindAt + 1 + sizeof actor.type;
  key.resize(kKeyAt + actor.key.size());
  key[0] = kShards;
  SetBigEndian(&key[1], shard, sizeof(uint32_t));
  key[kKindAt] = kind;
  SetBigEndian(&key[kKindAt + 1], actor.type, sizeof actor.type);
  actor.key.copy(&key[kKeyAt], actor.key.size());
  return key;
}

std::string KeyOf(ShardId shard, char kind, ActorView actor) {
  std::string key;
  SetKey(shard, kind, actor, key);
  return key;
}

PutRecord HeadRecord(const ReplicaHead& head, std::string_view damage = {}) {
  PutRecord record{PrefixOf(head.shard & ~kDamagedShardBit, kHeads), {}};
  AppendFlat(head, record.value);
  record.value += damage;
  return record;
}

PutRecord RecordOf(ShardId shard, char kind, const ActorUpdate& update) {
  PutRecord record{KeyOf(shard, kind, update.actor), {}};
  record.value.reserve(update.encoded_bytes());
  update.AppendTo(record.value);
  return record;
}

EraseRecords WholeList(ShardId shard) {
  return {PrefixOf(shard) + kListed, PrefixOf(shard) + char{kListed + 1}};
}

void AddToList(ShardId shard, const DiskWrite& write, std::vector<RecordChange>& changes) {
  for (const ActorUpdate& image : write.images)
    changes.push_back(RecordOf(shard, kListed, {.actor = image.actor, .version = image.version}));
  for (const ActorId& actor : write.erased) {
    changes.push_back(
        RecordOf(shard, kListed, {actor, ActorUpdate::Kind::kTombstone, write.position}));
  }
}

bool AnyGapHas(const std::vector<EraseRecords>& gaps, const std::string& key) {
  return std::ranges::any_of(gaps,
                             [&](const auto& gap) { return gap.begin <= key && key < gap.end; });
}

// Returns the first id whose image has `key` or a later key.
ActorId FirstImageFrom(ShardId shard, const std::string& key) {
  const std::string prefix = PrefixOf(shard) + kImage;
  if (!key.starts_with(prefix)) return key < prefix ? IdRange().first : IdRange().end;
  std::string type = key.substr(prefix.size(), 8);
  type.resize(8);
  return {FromBigEndian(type), key.substr(std::min(key.size(), prefix.size() + 8))};
}

// Returns false for an entry that may only repeat its position, or may end a snapshot.
bool IsOneBatch(const ReplicaHead& head, const Updates& updates) {
  if (head.mark >= head.position || head.mark == kMarkOfMending) return false;
  for (const ActorUpdate& update : updates) {
    if (update.version != head.position) return false;
  }
  return head.position.seq == 1 || (head.position.seq > 1 && head.listed_since != head.position);
}

void AddLossAt(StoredShard::Loss loss, std::vector<StoredShard::Loss>& losses) {
  const bool repeats =
      !losses.empty() && losses.back().at == loss.at && losses.back().file == loss.file;
  repeats ? (void)(losses.back().is_noted &= loss.is_noted) : losses.push_back(loss);
}

[[noreturn]] void RefuseReplica(ShardId shard, const std::string& problem) {
  Throw(Failed(absl::StrCat(
      "the replica of shard ", shard, " on disk cannot be used: ", problem,
      ". If other nodes have replicas in sync, start this node on an empty data directory")));
}

// Reads the records of one shard. Blocks.
class Reading {
 public:
  Reading(ShardId shard, RecordReader& records) : shard_(shard), records_(records) {}

  ReadImages Images(const DiskRead& read) {
    std::string images, expected_key;
    std::optional<ActorId> rest;
    size_t left = read.list_from ? SIZE_MAX : read.bytes_max;
    bool sound = true;
    char kind = kImage;
    const auto take = [&](std::string_view key, std::string_view value) {
      ActorUpdate image;
      std::string_view unread = value;
      sound = sound && image.TakeFrom(unread) && unread.empty() && image.IsWellFormed() &&
              (image.kind == ActorUpdate::Kind::kImage || kind == kListed) &&
              key == SetKey(shard_, kind, image.actor, expected_key);
      if (!sound) return;
      if (read.versions_only) image.state = image.books = {};
      image.AppendTo(images);
      if ((left -= std::min(left, value.size())) == 0)
        rest = read.backwards ? ActorId(image.actor) : IdRange::Only(image.actor).end;
    };
    const auto scan = [&](const IdRange& range) {
      if (rest) return;
      const std::string begin = KeyOf(shard_, kind, range.first);
      const std::string end = KeyOf(shard_, kind, range.end);
      Check(read.backwards ? records_.ScanBackwards(begin, end, take, left)
                           : records_.Scan(begin, end, take, left));
    };
    std::ranges::for_each(read.ranges, scan);
    if (read.list_from) {
      kind = kListed;
      left = read.bytes_max;
      scan({*read.list_from});
    }
    if (!sound) RefuseReplica(shard_, "an update is malformed");
    return {Updates(std::move(images)), std::move(rest), aborted_};
  }

  RestoredReplica Replica(absl::Time now, const StoredShard& stored, size_t resident_bytes) && {
    const bool has_checkpoint = stored.checkpoint == StoredShard::Checkpoint::kValid;
    if (!stored.losses.empty() || !stored.gaps.empty()) replica_.damage.emplace();
    if (has_checkpoint) ReadCheckpoint(now, stored.gaps, resident_bytes);
    ReplayLog(now, stored);
    if (has_checkpoint) NoteGaps(stored);
    if (replica_.damage && replica_.damage->whole()) NoteLooseDeltas();
    if (replica_.damage && replica_.damage->whole() && !was_damaged_) replica_.damage.reset();
    const bool has_list = has_checkpoint && First(WholeList(shard_)).has_value();
    replica_.changes = {listed_since_, has_list, replica_.position};
    return std::move(replica_);
  }

 private:
  void Check(const absl::Status& scanned) {
    aborted_ |= absl::IsAborted(scanned);
    if (scanned.ok() || aborted_) return;
    Throw(Failed(absl::StrCat("the replica of shard ", shard_,
                              " on disk cannot be used: ", scanned.message())));
  }
  std::optional<std::string> First(const EraseRecords& range) {
    std::optional<std::string> first;
    const auto take = [&first](std::string_view, std::string_view value) { first = value; };
    Check(records_.Scan(range.begin, range.end, take, 0));
    return first;
  }
  std::string Get(const std::string& key) {
    std::optional<std::string> value = First({key, key + '\0'});
    if (!value) RefuseReplica(shard_, "a part of its checkpoint is missing");
    return *std::move(value);
  }
  Updates Checked(std::string_view bytes) const {
    const auto updates = Updates::Check(bytes);
    if (!updates) RefuseReplica(shard_, "an update is malformed");
    return *updates;
  }

  void ReadCheckpoint(absl::Time now, const std::vector<EraseRecords>& gaps,
                      size_t resident_bytes) {
    ReplicaHead head{};
    const std::string head_key = PrefixOf(shard_, kHeads);
    doubts_images_ = lacks_head_ = AnyGapHas(gaps, head_key);
    if (!lacks_head_ || First({head_key, head_key + '\0'})) {
      const std::string head_bytes = Get(head_key);
      std::string_view in = head_bytes;
      const bool sound = TakeFlat(in, head);
      was_damaged_ = (head.shard & kDamagedShardBit) != 0;
      if (was_damaged_) replica_.damage = ReplicaDamage::Decode(in);
      if (!sound || (was_damaged_ && !replica_.damage))
        RefuseReplica(shard_, "the head of its checkpoint is malformed");
    }
    ReadImages read;
    if (!head.has_cold_actors) read = Images({{IdRange()}, resident_bytes});
    if (head.has_cold_actors || read.rest) {
      replica_.store.SetPartial();
      read = Images({{IdRange::ShardsOwnRows()}});
    }
    for (const ActorUpdate& image : read.images) replica_.store.Fill(now, image);
    const std::string carried_key = PrefixOf(shard_) + kCarried;
    const bool lacks_carried =
        AnyGapHas(gaps, carried_key) || (lacks_head_ && !First({carried_key, carried_key + '\0'}));
    if (lacks_carried) carried_after_ = head.mark;
    const std::string carried = lacks_carried ? "" : Get(carried_key);
    const Updates updates = Checked(carried);
    Replay(now, head, updates);
    replica_.book.OnCheckpoint(updates);
    newest_image_ = head.position;
  }

  // Lost entries become a hole from the position before them to the next one that is known.
  void ReplayLog(absl::Time now, const StoredShard& stored) {
    auto loss = stored.losses.begin();
    bool losing = false, is_noted = true;
    const auto take_losses = [&](size_t at) {
      for (; loss != stored.losses.end() && loss->at <= at; ++loss) {
        losing = true;
        is_noted &= loss->is_noted;
      }
    };
    ReplicaHead head;
    for (std::string_view rest = stored.entries, bytes;;) {
      take_losses(stored.entries.size() - rest.size());
      if (!TakeEntry(rest, head, bytes)) break;
      const Updates updates = Checked(bytes);
      if (replica_.damage && head.position != replica_.position) {
        const bool is_batch = IsOneBatch(head, updates);
        // The list begins again at the end of a snapshot, whose first part the checkpoint may have.
        if (head.listed_since > replica_.position &&
            (!is_batch || head.listed_since < head.position))
          newest_image_ = std::max(newest_image_, head.listed_since);
        const Version upto{head.position.epoch, head.position.seq - (is_batch ? 1 : 0)};
        if (std::exchange(losing, false)) replica_.damage->Add({{}, replica_.position, upto});
        is_noted = true;
        if (std::exchange(lacks_head_, false)) newest_image_ = std::max(newest_image_, upto);
      }
      // The lost entries include an erasure.
      if (replica_.damage && replica_.lineage != 0 && head.lineage != replica_.lineage) {
        doubts_images_ = true;
        newest_image_ = head.position;
      }
      if (stored.checkpoint == StoredShard::Checkpoint::kValid) ReadBases(now, updates);
      Replay(now, head, updates);
      replica_.book.OnEntry(updates, replica_.store);
      if (head.mark != kMarkOfMending || loss != stored.losses.begin() || !replica_.damage)
        continue;
      replica_.damage.emplace();
      was_damaged_ = false;
      if (stored.losses.empty() && stored.gaps.empty()) replica_.damage.reset();
    }
    if (!losing) return;
    const Version noted = std::max(stored.noted_position.value_or(Version()), replica_.position);
    replica_.damage->Add({{}, std::exchange(replica_.position, noted), noted});
    replica_.damage->open_end |= !is_noted;
  }

  // A delta without its base proves a loss, even if nothing else does.
  void NoteLooseDeltas() {
    for (const auto& [key, bytes] : replica_.damage->loose) {
      const Updates one = Updates::Unchecked(bytes);
      if ((*one.begin()).kind == ActorUpdate::Kind::kDelta)
        replica_.damage->Add({IdRange::Only(key.first), {}, key.second});
    }
  }

  void NoteGaps(const StoredShard& stored) {
    if (!replica_.damage) return;
    ReplicaDamage& damage = *replica_.damage;
    if (lacks_head_) newest_image_ = replica_.position;
    // The image of a carried actor may be of any age.
    if (doubts_images_ || (carried_after_ && *carried_after_ < newest_image_))
      damage.Add({.upto = newest_image_});
    for (const EraseRecords& gap : stored.gaps) {
      damage.Add({.keys = {FirstImageFrom(shard_, gap.begin), FirstImageFrom(shard_, gap.end)},
                  .upto = newest_image_});
    }
    // Without the head, only the log knows the position.
    damage.open_end |= AnyGapHas(stored.gaps, PrefixOf(shard_, kHeads)) && !stored.noted_position &&
                       stored.entries.empty();
  }

  // Reads the images to which the deltas in `updates` apply, unless the store knows these actors.
  void ReadBases(absl::Time now, const Updates& updates) {
    for (const ActorUpdate& update : updates) {
      if (update.kind != ActorUpdate::Kind::kDelta || replica_.book.IsInLog(update.actor) ||
          replica_.store.FindWithTombstones(update.actor) != nullptr)
        continue;
      const ReadImages base = Images({{IdRange::Only(update.actor)}});
      for (const ActorUpdate& image : base.images) replica_.store.Fill(now, image);
    }
  }

  // A learner logs an image again if it gets it again after the actor has left its memory. So an
  // update that the store has already is no fault.
  void Replay(absl::Time now, const ReplicaHead& head, const Updates& updates) {
    replica_.lineage = head.lineage;
    replica_.position = head.position;
    listed_since_ = head.listed_since;
    if (head.mark != kMarkOfMending) replica_.store.RaiseMark(head.mark);
    for (const ActorUpdate& update : updates) {
      const bool fits = replica_.store.Apply(now, update) != ActorStore::Outcome::kWrongBase;
      if (replica_.damage && (!fits || update.kind == ActorUpdate::Kind::kTombstone)) {
        replica_.damage->AddLoose(update);
      } else if (!fits) {
        RefuseReplica(shard_, "an update does not follow the one before it");
      }
    }
  }

  const ShardId shard_;
  RecordReader& records_;
  bool aborted_ = false;
  RestoredReplica replica_;
  Version listed_since_;
  bool was_damaged_ = false;  // The checkpoint says so, and no entry has ended that.
  // The head is lost or may be outdated, and no entry has shown where the log begins.
  bool lacks_head_ = false;
  bool doubts_images_ = false;  // Any change up to newest_image_ may be missing.
  Version newest_image_;        // The log has all that is newer in the checkpoint's images.
  std::optional<Version> carried_after_;  // The checkpoint's mark, if its carried actors are lost.
};

}  // namespace

void ForEachLogEntry(std::string_view entries,
                     absl::FunctionRef<void(ShardId shard, Version position)> visit) {
  ReplicaHead head;
  for (std::string_view updates; !entries.empty();) {
    if (entries.front() == '\0') {
      entries.remove_prefix(1);
      continue;
    }
    if (!TakeEntry(entries, head, updates)) return;
    visit(head.shard, head.position);
  }
}

// ---- StoredShards

absl::Status StoredShards::ReadCheckpoints(RecordReader& records) {
  bool sound = true;
  const auto take = [&](std::string_view key, std::string_view value) {
    using enum StoredShard::Checkpoint;
    if (key.starts_with(kGapRecords))
      return gaps_.push_back({std::string(key.substr(sizeof kGapRecords - 1)), std::string(value)});
    ReplicaHead head;
    sound =
        sound && TakeFlat(value, head) && key == PrefixOf(head.shard &= ~kDamagedShardBit, kHeads);
    if (!sound) return;
    shards_[head.shard] = {head.sequence, head.lineage == 0 ? kNone : kValid};
    last_sequence_ = std::max(last_sequence_, head.sequence);
  };
  const absl::Status read = records.Scan(std::string(1, kHeads), std::string(1, kHeads + 1), take);
  return !read.ok() || sound ? read : absl::DataLossError("the head of a checkpoint is malformed");
}

absl::Status StoredShards::TakeEntries(std::string_view entries) {
  using enum StoredShard::Checkpoint;
  while (!entries.empty()) {
    if (entries.front() == '\0') {
      entries.remove_prefix(1);
      continue;
    }
    const std::string_view before = entries;
    ReplicaHead head;
    if (std::string_view updates; !TakeEntry(entries, head, updates))
      return absl::DataLossError("an entry is malformed");
    last_sequence_ = std::max(last_sequence_, head.sequence);
    StoredShard& shard = At(head.shard);
    if (head.sequence <= shard.sequence) {
      shard.losses.clear();  // The checkpoint includes those entries.
    } else if (head.lineage == 0) {
      shard = {head.sequence, kErased};
    } else {
      shard.entries += before.substr(0, before.size() - entries.size());
    }
  }
  return absl::OkStatus();
}

StoredShard& StoredShards::At(ShardId shard) {
  const auto [entry, is_new] = shards_.try_emplace(shard);
  if (is_new) entry->second.losses = losses_;
  return entry->second;
}

void StoredShards::SkipEntries(uint64_t file, bool is_noted) {
  AddLossAt({0, file, is_noted}, losses_);
  for (auto& [id, shard] : shards_) AddLossAt({shard.entries.size(), file, is_noted}, shard.losses);
}

bool StoredShards::IsInGap(const std::string& key) const { return AnyGapHas(gaps_, key); }

StoredShard StoredShards::TakeWithDamage(ShardId shard, const LogNote& noted,
                                         const LogNote& found) {
  using enum StoredShard::Checkpoint;
  StoredShard stored = std::move(At(shard));
  for (StoredShard::Loss& loss : stored.losses) loss.is_noted |= noted.is_final;
  std::erase_if(stored.losses, [&](const StoredShard::Loss& loss) {
    return loss.is_noted && found.EntriesOf(shard, loss.file) >= noted.EntriesOf(shard, loss.file);
  });
  stored.noted_position = noted.LastPositionOf(shard);
  const std::string head = PrefixOf(shard, kHeads);
  for (const EraseRecords& gap : gaps_) {
    if (AnyGapHas({gap}, head) || (gap.begin < PrefixOf(shard + 1) && gap.end > PrefixOf(shard)))
      stored.gaps.push_back(gap);
  }
  if (stored.checkpoint == kNone && AnyGapHas(gaps_, head)) stored.checkpoint = kValid;
  return stored;
}

bool StoredShards::HasData() const {
  return std::ranges::any_of(shards_, [](const auto& shard) {
    return shard.second.checkpoint != StoredShard::Checkpoint::kNone ||
           !shard.second.entries.empty();
  });
}

// ---- ShardRecords

kj::Promise<RestoredReplica> ShardRecords::Load(Host& host, RecordStore& records,
                                                StoredShard stored, size_t resident_bytes) const {
  const auto replica = std::make_shared<RestoredReplica>();
  auto read = [replica, &records, stored = std::move(stored), resident_bytes, shard_records = *this,
               now = host.clock().Now()] {
    *replica = shard_records.Read(now, records, stored, resident_bytes);
  };
  return host.OffloadRead(std::move(read)).then([replica] { return std::move(*replica); });
}

RestoredReplica ShardRecords::Read(absl::Time now, RecordReader& records, const StoredShard& stored,
                                   size_t resident_bytes) const {
  return Reading(shard_, records).Replica(now, stored, resident_bytes);
}

ReadImages ShardRecords::Read(RecordReader& records, const DiskRead& read) const {
  return Reading(shard_, read.snapshot ? *read.snapshot : records).Images(read);
}

std::vector<RecordChange> ShardRecords::Rewrite(absl::Time now, RecordReader& records,
                                                const StoredShard& stored, size_t resident_bytes,
                                                uint64_t sequence, const ShardEntry& entry,
                                                ReplicaId self,
                                                const std::vector<Id128>& witnesses) const {
  RestoredReplica replica = Read(now, records, stored, resident_bytes);
  const bool is_void = replica.lineage != 0 && replica.lineage != entry.lineage;
  if (is_void) {
    const bool may_lack = replica.damage.has_value();
    replica = {};
    if (may_lack) replica.damage = ReplicaDamage{.open_end = true};
  }
  std::vector<RecordChange> changes;
  const bool is_empty =
      replica.lineage == 0 && replica.store.size() == 0 && !replica.store.partial();
  const bool is_electable = Contains(entry.isr, self) || Contains(entry.elr, self);
  if (is_empty || stored.checkpoint != StoredShard::Checkpoint::kValid)
    EraseCheckpoint(sequence, changes);
  if (is_empty && !(replica.damage && is_electable)) return changes;
  DiskWrite write;
  write.lineage = entry.lineage;
  write.position = write.listed_since = replica.position;
  write.mark = replica.store.mark();
  write.has_cold_actors = replica.store.partial();
  write.list = DiskWrite::List::kIsErased;
  if (replica.damage) {
    if (replica.damage->witnesses.empty()) replica.damage->witnesses = witnesses;
    write.damage = replica.damage->Encode();
  }
  replica.book.PlanCheckpoint(now, replica.store, write);
  WriteCheckpoint(sequence, write, changes);
  return changes;
}

void ShardRecords::WriteEntry(uint64_t sequence, const DiskWrite& write, std::string& log) const {
  AppendEntry(ReplicaHeadOf(shard_, sequence, write), write.updates.bytes(), log);
}

void ShardRecords::WriteCheckpoint(uint64_t sequence, const DiskWrite& write,
                                   std::vector<RecordChange>& changes) const {
  changes.push_back(HeadRecord(ReplicaHeadOf(shard_, sequence, write), write.damage));
  changes.push_back(PutRecord{PrefixOf(shard_) + kCarried, std::string(write.updates.bytes())});
  for (const ActorUpdate& image : write.images) changes.push_back(RecordOf(shard_, kImage, image));
  for (const ActorId& actor : write.erased)
    changes.push_back(EraseRecord{KeyOf(shard_, kImage, actor)});
  if (write.list == DiskWrite::List::kGrows) AddToList(shard_, write, changes);
  if (write.list == DiskWrite::List::kIsErased) changes.push_back(WholeList(shard_));
}

void ShardRecords::EraseCheckpoint(uint64_t sequence, std::vector<RecordChange>& changes) const {
  changes.push_back(HeadRecord(ReplicaHeadOf(shard_, sequence, {})));
  changes.push_back(EraseRecords{PrefixOf(shard_), PrefixOf(shard_ + 1)});
}

}  // namespace troupe
