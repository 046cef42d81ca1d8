#include "troupe/actors/replication/shard_journal.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "capnp/message.h"
#include "capnp/serialize.h"
#include "troupe/actors/disk.capnp.h"
#include "troupe/actors/names/big_endian.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr uint32_t kFormat = 15;

// The key of a record begins with "s", the shard and one of these letters, so the records are read
// in this order. Numbers are big-endian.
constexpr char kShards = 's';
constexpr char kMeta = 'D';    // The value is a DiskShard.
constexpr char kImage = 'I';   // The actor follows. The value is one update.
constexpr char kListed = 'K';  // Likewise, but without contents. It may be a tombstone.
constexpr char kLog = 'L';     // The index follows. The value is a DiskLogHead and any updates.
constexpr size_t kPrefixBytes = 1 + 4;

struct DiskLogHead {
  Version position;
  Version mark;
  Version listed_since;
};

template <typename Number>
void Append(std::string& out, Number number) {
  out += ToBigEndian(number).substr(8 - sizeof number);
}

std::string PrefixOf(ShardId shard) {
  std::string key(1, kShards);
  Append(key, static_cast<uint32_t>(shard));
  return key;
}

std::string KeyOf(ShardId shard, char kind, ActorView actor) {
  std::string key = PrefixOf(shard) + kind;
  Append(key, actor.type);
  key += actor.key;
  return key;
}

std::string LogKey(ShardId shard, uint32_t index) {
  std::string key = PrefixOf(shard) + kLog;
  Append(key, index);
  return key;
}

PutRecord LogRecord(ShardId shard, const DiskWrite& write) {
  PutRecord record{LogKey(shard, write.index), {}};
  record.value.reserve(sizeof(DiskLogHead) + write.updates.bytes().size());
  AppendFlat(DiskLogHead{write.position, write.mark, write.listed_since}, record.value);
  record.value += write.updates.bytes();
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

[[noreturn]] void RefuseCopy(ShardId shard, const std::string& problem) {
  kj::throwFatalException(Failed(absl::StrCat(
      "the copy of shard ", shard, " on disk cannot be used: ", problem,
      ". If other nodes have copies in sync, start this node on an empty data directory")));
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
    if (!sound) RefuseCopy(shard_, "an update is malformed");
    return {Updates(std::move(images)), std::move(rest), aborted_};
  }

  RestoredCopy Copy(absl::Time now, Id128 cluster, size_t resident_bytes) && {
    const std::string prefix = PrefixOf(shard_);
    const auto first = List(prefix, PrefixOf(shard_ + 1), 1);
    if (first.empty()) return {};
    if (first[0].key != prefix + kMeta)
      RefuseCopy(shard_, "it has actors, but not the epoch and lineage that they belong to");
    TakeMeta(MessageIn<wire::DiskShard>(first[0].value), cluster);
    ReadImages read;
    if (!copy_.store.partial()) read = Images({{IdRange()}, resident_bytes});
    if (copy_.store.partial() || read.rest) {
      copy_.store.SetPartial();
      read = Images({{IdRange::ShardsOwnRows()}});
    }
    for (const ActorUpdate& image : read.images) copy_.store.Fill(now, image);
    const EraseRecords list = WholeList(shard_);
    for (const PutRecord& record : List(list.end, PrefixOf(shard_ + 1)))
      TakeRecord(now, std::string_view(record.key).substr(kPrefixBytes), record.value);
    if (copy_.book.next_index() == 0) RefuseCopy(shard_, "its log is missing");
    copy_.changes = {listed_since_, !List(list.begin, list.end, 1).empty(), copy_.position};
    return std::move(copy_);
  }

 private:
  void Scan(const std::string& begin, const std::string& end,
            const std::function<void(std::string_view, std::string_view)>& show, size_t bytes_max) {
    const absl::Status scanned = records_.Scan(begin, end, show, bytes_max);
    aborted_ |= absl::IsAborted(scanned);
    if (scanned.ok() || aborted_) return;
    kj::throwFatalException(Failed(absl::StrCat("the copy of shard ", shard_,
                                                " on disk cannot be used: ", scanned.message())));
  }
  std::vector<PutRecord> List(const std::string& begin, const std::string& end,
                              size_t bytes_max = SIZE_MAX) {
    std::vector<PutRecord> out;
    const auto take = [&out](std::string_view key, std::string_view value) {
      out.push_back({std::string(key), std::string(value)});
    };
    Scan(begin, end, take, bytes_max);
    return out;
  }

  void TakeRecord(absl::Time now, std::string_view key, std::string_view value) {
    DiskLogHead head;
    if (!key.starts_with(kLog) || key.size() != 1 + sizeof(uint32_t) || !TakeFlat(value, head))
      RefuseCopy(shard_, "it has a record of an unknown kind");
    const auto updates = Updates::Check(value);
    if (!updates) RefuseCopy(shard_, "an update is malformed");
    copy_.position = head.position;
    listed_since_ = head.listed_since;
    copy_.store.RaiseMark(head.mark);
    for (const ActorUpdate& update : *updates) {
      if (update.kind != ActorUpdate::Kind::kDelta || copy_.book.IsInLog(update.actor) ||
          copy_.store.FindWithTombstones(update.actor) != nullptr)
        continue;
      const ReadImages base = Images({{IdRange::Only(update.actor)}});
      for (const ActorUpdate& image : base.images) copy_.store.Fill(now, image);
    }
    if (!copy_.Take(now, static_cast<uint32_t>(FromBigEndian(key.substr(1))), *updates))
      RefuseCopy(shard_, "an update does not follow the one before it");
  }

  void TakeMeta(const MessageIn<wire::DiskShard>& in, Id128 ours) {
    if (in->getFormat() != kFormat) {
      RefuseCopy(shard_, absl::StrCat("it has format ", in->getFormat(),
                                      ", but this program reads only format ", kFormat,
                                      ": start the program that wrote it, or a newer one"));
    }
    const Id128 cluster{in->getClusterHi(), in->getClusterLo()};
    if (cluster != ours) {
      RefuseCopy(
          shard_,
          absl::StrCat(
              "it belongs to cluster ", cluster.ToString(), ", but this node is in cluster ",
              ours.ToString(),
              ": start the node on its data directory for this cluster, or on an empty one"));
    }
    copy_.lineage = in->getLineage();
    if (in->getHasColdActors()) copy_.store.SetPartial();
  }

  const ShardId shard_;
  RecordReader& records_;
  bool aborted_ = false;
  RestoredCopy copy_;
  Version listed_since_;
};

}  // namespace

kj::Promise<RestoredCopy> ShardJournal::Load(Host& host, RecordStore& records,
                                             size_t resident_bytes) const {
  const auto copy = std::make_shared<RestoredCopy>();
  auto read = [copy, &records, resident_bytes, journal = *this, now = host.clock().Now()] {
    *copy = Reading(journal.shard_, records).Copy(now, journal.cluster_, resident_bytes);
  };
  return host.OffloadRead(std::move(read)).then([copy] { return std::move(*copy); });
}

ReadImages ShardJournal::Read(RecordStore& records, const DiskRead& read) const {
  return Reading(shard_, read.snapshot ? *read.snapshot : records).Images(read);
}

void ShardJournal::Write(const DiskWrite& write, std::vector<RecordChange>& changes) const {
  if (write.anew) changes.push_back(Erase());
  changes.push_back(LogRecord(shard_, write));
  if (write.index != 0) return;
  // Erased ranges would slow down all later reads.
  for (uint32_t index = 1; index < write.old_records; ++index)
    changes.push_back(EraseRecord{LogKey(shard_, index)});
  for (const ActorUpdate& image : write.images) changes.push_back(RecordOf(shard_, kImage, image));
  for (const ActorId& actor : write.erased)
    changes.push_back(EraseRecord{KeyOf(shard_, kImage, actor)});
  if (write.list == DiskWrite::List::kGrows) AddToList(shard_, write, changes);
  if (write.list == DiskWrite::List::kIsErased) changes.push_back(WholeList(shard_));
  MessageOut<wire::DiskShard> meta;
  meta->setFormat(kFormat);
  meta->setClusterHi(cluster_.hi);
  meta->setClusterLo(cluster_.lo);
  meta->setLineage(write.lineage);
  meta->setHasColdActors(write.has_cold_actors);
  changes.push_back(PutRecord{PrefixOf(shard_) + kMeta, meta.ToBytes()});
}

EraseRecords ShardJournal::AllShards() {
  return {std::string(1, kShards), std::string(1, kShards + 1)};
}

EraseRecords ShardJournal::Erase() const { return {PrefixOf(shard_), PrefixOf(shard_ + 1)}; }

}  // namespace troupe
