#include "troupe/actors/replication/shard_records.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/big_endian.h"
#include "troupe/actors/names/varint.h"
#include "troupe/membership/map/limits.h"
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

ReplicaHead ReplicaHeadOf(ShardId shard, uint64_t sequence, const DiskWrite& write) {
  return {sequence,           write.lineage, write.position,       write.mark,
          write.listed_since, shard,         write.has_cold_actors};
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

std::string KeyOf(ShardId shard, char kind, ActorView actor) {
  std::string key = PrefixOf(shard) + kind;
  Append(key, actor.type);
  key += actor.key;
  return key;
}

PutRecord HeadRecord(const ReplicaHead& head) {
  PutRecord record{PrefixOf(head.shard, kHeads), {}};
  AppendFlat(head, record.value);
  return record;
}

PutRecord RecordOf(ShardId shard, char kind, const ActorUpdate& update) {
  PutRecord record{KeyOf(shard, kind, update.actor), {}};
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
    std::string images;
    std::optional<ActorId> rest;
    size_t left = read.list_from ? SIZE_MAX : read.bytes_max;
    bool sound = true;
    char kind = kImage;
    const auto take = [&](std::string_view key, std::string_view value) {
      const auto updates = Updates::Check(value);
      ActorUpdate image = updates && !value.empty() ? *updates->begin() : ActorUpdate();
      sound &= (image.kind == ActorUpdate::Kind::kImage || kind == kListed) &&
               key == KeyOf(shard_, kind, image.actor) && image.encoded_bytes() == value.size();
      if (read.versions_only) image.state = image.books = {};
      image.AppendTo(images);
      if ((left -= std::min(left, value.size())) == 0) rest = IdRange::Only(image.actor).end;
    };
    const auto scan = [&](const IdRange& range) {
      if (!rest) Scan(KeyOf(shard_, kind, range.first), KeyOf(shard_, kind, range.end), take, left);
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
    if (has_checkpoint) ReadCheckpoint(now, resident_bytes);
    ReplicaHead head;
    for (std::string_view rest = stored.entries, bytes; TakeEntry(rest, head, bytes);) {
      const Updates updates = Checked(bytes);
      if (has_checkpoint) ReadBases(now, updates);
      Replay(now, head, updates);
      replica_.book.OnEntry(updates, replica_.store);
    }
    const bool has_list = has_checkpoint && First(WholeList(shard_)).has_value();
    replica_.changes = {listed_since_, has_list, replica_.position};
    return std::move(replica_);
  }

 private:
  void Scan(const std::string& begin, const std::string& end,
            const std::function<void(std::string_view, std::string_view)>& show, size_t bytes_max) {
    const absl::Status scanned = records_.Scan(begin, end, show, bytes_max);
    aborted_ |= absl::IsAborted(scanned);
    if (scanned.ok() || aborted_) return;
    Throw(Failed(absl::StrCat("the replica of shard ", shard_,
                              " on disk cannot be used: ", scanned.message())));
  }
  std::optional<std::string> First(const EraseRecords& range) {
    std::optional<std::string> first;
    const auto take = [&first](std::string_view, std::string_view value) { first = value; };
    Scan(range.begin, range.end, take, 0);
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

  void ReadCheckpoint(absl::Time now, size_t resident_bytes) {
    ReplicaHead head;
    const std::string head_bytes = Get(PrefixOf(shard_, kHeads));
    if (std::string_view in = head_bytes; !TakeFlat(in, head))
      RefuseReplica(shard_, "the head of its checkpoint is malformed");
    ReadImages read;
    if (!head.has_cold_actors) read = Images({{IdRange()}, resident_bytes});
    if (head.has_cold_actors || read.rest) {
      replica_.store.SetPartial();
      read = Images({{IdRange::ShardsOwnRows()}});
    }
    for (const ActorUpdate& image : read.images) replica_.store.Fill(now, image);
    const std::string carried = Get(PrefixOf(shard_) + kCarried);
    const Updates updates = Checked(carried);
    Replay(now, head, updates);
    replica_.book.OnCheckpoint(updates);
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
    replica_.store.RaiseMark(head.mark);
    for (const ActorUpdate& update : updates) {
      if (replica_.store.Apply(now, update) == ActorStore::Outcome::kWrongBase)
        RefuseReplica(shard_, "an update does not follow the one before it");
    }
  }

  const ShardId shard_;
  RecordReader& records_;
  bool aborted_ = false;
  RestoredReplica replica_;
  Version listed_since_;
};

}  // namespace

// ---- StoredShards

absl::Status StoredShards::ReadCheckpoints(RecordReader& records) {
  bool sound = true;
  const auto take = [&](std::string_view key, std::string_view value) {
    using enum StoredShard::Checkpoint;
    ReplicaHead head;
    sound = sound && TakeFlat(value, head) && key == PrefixOf(head.shard, kHeads);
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
    StoredShard& shard = shards_[head.shard];
    if (head.sequence <= shard.sequence) continue;
    if (head.lineage == 0) {
      shard = {head.sequence, kErased};
    } else {
      shard.entries += before.substr(0, before.size() - entries.size());
    }
  }
  return absl::OkStatus();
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

void ShardRecords::WriteEntry(uint64_t sequence, const DiskWrite& write, std::string& log) const {
  AppendEntry(ReplicaHeadOf(shard_, sequence, write), write.updates.bytes(), log);
}

void ShardRecords::WriteCheckpoint(uint64_t sequence, const DiskWrite& write,
                                   std::vector<RecordChange>& changes) const {
  changes.push_back(HeadRecord(ReplicaHeadOf(shard_, sequence, write)));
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
