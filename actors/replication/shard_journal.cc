#include "troupe/actors/replication/shard_journal.h"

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

constexpr uint32_t kFormat = 6;

// The key of a record begins with "s", the shard and one of these letters, so the records are read
// in this order. Numbers are big-endian.
constexpr char kShards = 's';
constexpr char kMeta = 'D';   // The value is a DiskShard.
constexpr char kImage = 'I';  // The actor follows. The value is one update.
constexpr char kLog = 'L';    // The index follows. The value is a DiskLogHead and any updates.
constexpr size_t kPrefixBytes = 1 + 4;

struct DiskLogHead {
  Version position;
  Version mark;
};

struct Malformed {
  std::string what;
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

std::string ImageKey(ShardId shard, ActorView actor) {
  std::string key = PrefixOf(shard) + kImage;
  Append(key, actor.type);
  key += actor.key;
  return key;
}

PutRecord LogRecord(ShardId shard, const DiskWrite& write) {
  PutRecord record{PrefixOf(shard) + kLog, {}};
  Append(record.key, write.index);
  record.value.reserve(sizeof(DiskLogHead) + write.updates.bytes().size());
  AppendFlat(DiskLogHead{write.position, write.mark}, record.value);
  record.value += write.updates.bytes();
  return record;
}

// Builds a RestoredCopy from the shard's records on disk, which RecordStore::Scan() passes to
// Take().
class Reading {
 public:
  Reading(Id128 cluster, absl::Time now) : cluster_(cluster), now_(now) {}

  void Take(std::string_view key, std::string_view value) {
    key.remove_prefix(std::min(key.size(), kPrefixBytes));
    if (key.starts_with(kMeta)) return TakeMeta(MessageIn<wire::DiskShard>(value));
    if (copy_.lineage == 0)
      throw Malformed{"it has actors, but not the epoch and lineage that they belong to"};
    if (key.starts_with(kImage)) return TakeUpdates(0, value);
    DiskLogHead head;
    if (!key.starts_with(kLog) || key.size() != 1 + sizeof(uint32_t) || !TakeFlat(value, head)) {
      throw Malformed{"it has a record of an unknown kind"};
    }
    copy_.position = head.position;
    copy_.store.RaiseMark(head.mark);
    TakeUpdates(static_cast<uint32_t>(FromBigEndian(key.substr(1))), value);
  }

  RestoredCopy Finish() {
    copy_.store.RaiseMark(mark_);
    return std::move(copy_);
  }

 private:
  void TakeUpdates(uint32_t index, std::string_view bytes) {
    const auto updates = Updates::Check(bytes);
    if (!updates) throw Malformed{"an update is malformed"};
    if (!copy_.Take(now_, index, *updates))
      throw Malformed{"an update does not follow the one before it"};
  }

  void TakeMeta(const MessageIn<wire::DiskShard>& in) {
    if (in->getFormat() != kFormat) {
      throw Malformed{absl::StrCat("it has format ", in->getFormat(),
                                   ", but this program reads only format ", kFormat,
                                   ": start the program that wrote it, or a newer one")};
    }
    const Id128 cluster{in->getClusterHi(), in->getClusterLo()};
    if (cluster != cluster_) {
      throw Malformed{absl::StrCat(
          "it belongs to cluster ", cluster.ToString(), ", but this node is in cluster ",
          cluster_.ToString(),
          ": start the node on its data directory for this cluster, or on an empty one")};
    }
    copy_.lineage = in->getLineage();
    copy_.position = {in->getEpoch(), in->getSeq()};
    mark_ = {in->getMarkEpoch(), in->getMarkSeq()};
    TakeUpdates(0, {});  // The shard may have a log, but no images.
  }

  const Id128 cluster_;
  const absl::Time now_;
  RestoredCopy copy_;
  Version mark_;
};

}  // namespace

kj::Promise<RestoredCopy> ShardJournal::Load(Host& host, RecordStore& records) const {
  struct Job {
    Reading reading;
    RestoredCopy copy;
  };
  auto job = std::make_shared<Job>(Job{Reading(cluster_, host.clock().Now()), {}});
  auto read = [job, &records, shard = shard_] {
    std::optional<std::string> problem;
    auto show = [&](std::string_view key, std::string_view value) {
      if (problem.has_value()) return;
      try {
        job->reading.Take(key, value);
      } catch (const Malformed& malformed) {
        problem = malformed.what;
      } catch (const kj::Exception& e) {
        problem = Words(e);
      }
    };
    const absl::Status scanned = records.Scan(PrefixOf(shard), PrefixOf(shard + 1), show);
    if (!scanned.ok()) problem = std::string(scanned.message());
    job->copy = job->reading.Finish();
    if (!problem.has_value()) return;
    kj::throwFatalException(Failed(absl::StrCat(
        "the copy of shard ", shard, " on disk cannot be used: ", *problem,
        ". If other nodes have copies in sync, start this node on an empty data directory")));
  };
  return host.Offload(std::move(read)).then([job] { return std::move(job->copy); });
}

void ShardJournal::Write(const DiskWrite& write, std::vector<RecordChange>& changes) const {
  if (write.index != 0) return changes.push_back(LogRecord(shard_, write));
  const std::string prefix = PrefixOf(shard_);
  changes.push_back(EraseRecords{write.anew ? prefix : prefix + kLog, PrefixOf(shard_ + 1)});
  for (const ActorUpdate& image : write.updates) {
    PutRecord record{ImageKey(shard_, image.actor), {}};
    image.AppendTo(record.value);
    changes.push_back(std::move(record));
  }
  for (const ActorId& actor : write.erased) changes.push_back(EraseRecord{ImageKey(shard_, actor)});
  MessageOut<wire::DiskShard> meta;
  meta->setFormat(kFormat);
  meta->setClusterHi(cluster_.hi);
  meta->setClusterLo(cluster_.lo);
  meta->setLineage(write.lineage);
  meta->setEpoch(write.position.epoch);
  meta->setSeq(write.position.seq);
  meta->setMarkEpoch(write.mark.epoch);
  meta->setMarkSeq(write.mark.seq);
  changes.push_back(PutRecord{prefix + kMeta, meta.ToBytes()});
}

EraseRecords ShardJournal::AllShards() {
  return {std::string(1, kShards), std::string(1, kShards + 1)};
}

EraseRecords ShardJournal::Erase() const { return {PrefixOf(shard_), PrefixOf(shard_ + 1)}; }

}  // namespace troupe
