#include "troupe/actors/node/node_disk.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/disk.capnp.h"
#include "troupe/membership/map/format_level.h"
#include "troupe/membership/map/placement.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// The last format level that has changed the checkpoints or the log. A later one is written only
// once the cluster has it (docs/protocol.md P10.2).
constexpr uint32_t kLevelOfRecords = 1;

constexpr char kSealKey[] = "i";  // The keys of shards begin with other letters.
// This file of the data directory contains the id of the log, or kErasing. It is written before the
// node acknowledges its first change. So if the file is missing, no acknowledged change can have
// been lost.
constexpr char kSealFile[] = "records-seal";
constexpr std::string_view kErasing = "erasing";
// This file has the LogNote of a moment ago.
constexpr char kLogEndFile[] = "log-end";
constexpr absl::Duration kLogLook = absl::Seconds(2);

// Even a node that writes little makes checkpoints, so that erased state leaves its disk.
constexpr absl::Duration kCheckpointEvery = absl::Minutes(30);
constexpr absl::Duration kCheckpointEveryWithoutRoom = absl::Seconds(2);

// A scrub reads 4 MB per second, and then rests for twenty times as long as it has taken.
constexpr size_t kScrubStepBytes = 1 << 20;
constexpr absl::Duration kScrubStepPause = absl::Milliseconds(250);
constexpr int kScrubRests = 20;
constexpr absl::Duration kScrubRestMax = absl::Hours(24);
// This file has the key at which an unfinished scrub goes on. It is written after so many steps.
constexpr char kScrubFile[] = "scrub";
constexpr int kScrubStepsPerNote = 8;

// A missing file is empty.
absl::StatusOr<std::string> ReadSmallFile(DataDirectory& directory, std::string_view name) {
  const auto read = directory.Read(name);
  if (!read.ok()) return read.status();
  if (!read->has_value()) return "";
  return std::string(reinterpret_cast<const char*>((*read)->data()), (*read)->size());
}

kj::Promise<void> WriteSmallFile(DataDirectory& directory, std::string_view name,
                                 std::string_view text) {
  const auto bytes = std::as_bytes(std::span(text));
  return directory.Write(name, {bytes.begin(), bytes.end()});
}

Id128 LogOfSealFile(const std::string& text) {
  Id128 id;
  const bool sound = text.size() == 32 && absl::SimpleHexAtoi(text.substr(0, 16), &id.hi) &&
                     absl::SimpleHexAtoi(text.substr(16), &id.lo);
  return sound ? id : Id128();
}

struct DiskSeal {
  Id128 cluster;
  Id128 log;  // Zero if the record store has no seal.
  uint64_t first_file = 1;
};

absl::StatusOr<DiskSeal> ReadSeal(RecordReader& records) {
  std::string bytes;
  const auto scanned = records.Scan(kSealKey, std::string(kSealKey) + '\0',
                                    [&](std::string_view, std::string_view is) { bytes = is; });
  if (!scanned.ok()) return scanned;
  DiskSeal seal;
  uint32_t level = 0;
  const auto malformed = kj::runCatchingExceptions([&] {
    if (bytes.empty()) return;
    const MessageIn<wire::DiskSeal> in(bytes);
    level = in->getFormatLevel();
    seal = {{in->getClusterHi(), in->getClusterLo()},
            {in->getLogHi(), in->getLogLo()},
            in->getFirstFile()};
  });
  if (malformed != nullptr) return absl::DataLossError("the seal of the record store is malformed");
  if (auto known = CheckKnowsLevel("the record store", level); !known.ok())
    return DirectoryIsTooNew(known);
  return seal;
}

kj::Promise<void> RemoveLogFilesBefore(Machine& machine, uint64_t first) {
  return machine.Offload([&files = *machine.log_files(), first] {
    if (const absl::Status done = files.RemoveBefore(first); !done.ok())
      Throw(Failed(std::string(done.message())));
  });
}

std::vector<Id128> WitnessesOf(const ClusterState& map, ShardId shard) {
  std::vector<Id128> storages;
  for (const ReplicaId replica : Union(map.shards[shard].isr, map.shards[shard].elr)) {
    if (const NodeEntry* node = map.FindBoot(replica)) storages.push_back(node->storage);
  }
  return storages;
}

// Reads some records from `first` on. Returns the key at which to go on, or nothing at the end.
std::optional<std::string> ScrubStep(RecordReader& records, const std::string& first) {
  std::optional<std::string> next;
  size_t bytes = 0;
  const auto note = [&](std::string_view key, std::string_view value) {
    if ((bytes += value.size()) >= kScrubStepBytes) next = std::string(key) + '\0';
  };
  // An error only ends this scrub. The store itself remembers damage, and any other error ends the
  // node when a call meets it.
  return records.Scan(first, "\xff", note, kScrubStepBytes).ok() ? next : std::nullopt;
}

}  // namespace

// ---- The start

absl::Status NodeDisk::CheckUnused(DataDirectory& directory) {
  const auto seal_file = ReadSmallFile(directory, kSealFile);
  if (!seal_file.ok() || seal_file->empty()) return seal_file.status();
  return absl::FailedPreconditionError(
      "the data directory has durable actors, but this program lacks the module for that: link "
      "troupe::all, or add that module (docs/guide/modules.md). Or start the node on an empty "
      "data directory");
}

void NodeDisk::Reset() {
  counts_ = std::make_shared<SharedNote>();
  log_ = std::make_shared<WriteAheadLog>(
      *machine_.log_files(), host_.RandomId(),
      [counts = counts_](const LogPlace& end, std::string_view body) {
        const std::lock_guard lock(counts->mutex);
        counts->note.Take(end, body);
      });
  stored_ = {};
  cluster_ = {};
  first_file_ = 1;
  deleted_file_ = 0;
  written_note_.clear();
  noted_ = found_ = {};
  has_seal_file_ = must_erase_ = false;
  rebuild_.reset();
}

void NodeDisk::NoteDamage(const std::string& what) {
  if (damage_.empty()) damage_ = what;
}

absl::Status NodeDisk::Open() {
  Reset();
  absl::Status read = records_.damage();
  if (read.ok()) read = Read();
  if (!absl::IsDataLoss(read)) return read;
  Reset();
  NoteDamage(std::string(read.message()));
  // If no checksum is wrong, the records are not those of this node.
  rebuild_ = records_.damage().ok() ? RecordStore::Keep::kNothing : RecordStore::Keep::kReadable;
  return absl::OkStatus();
}

// Returns DataLoss only if the record store cannot be used as it is.
absl::Status NodeDisk::Read() {
  DataDirectory& directory = *machine_.data_directory();
  const auto seal_file = ReadSmallFile(directory, kSealFile);
  if (!seal_file.ok() && !absl::IsDataLoss(seal_file.status())) return seal_file.status();
  // The membership repairs the last three, but the operator must hear of them, too.
  for (const char* name : {kSealFile, kLogEndFile, "identity", "acceptor", "map"}) {
    if (const auto read = directory.Read(name); absl::IsDataLoss(read.status()))
      NoteDamage(absl::StrCat("the file \"", name, "\" of the data directory is damaged"));
  }
  if ((must_erase_ = seal_file.value_or("") == kErasing)) return absl::OkStatus();
  const Id128 named_log = LogOfSealFile(seal_file.value_or(""));
  has_seal_file_ = !named_log.IsZero();
  const auto seal = ReadSeal(records_);
  if (!seal.ok()) return seal.status();
  absl::Status read = stored_.ReadCheckpoints(records_);
  if (!read.ok()) return read;
  if (stored_.has_gaps()) NoteDamage("a part of the record store could not be read");
  const bool sealed = !seal->log.IsZero();
  const bool lost_seal = stored_.IsInGap(kSealKey);
  const auto no_records =
      absl::DataLossError(absl::StrCat("the folder \"records\" of the data directory ",
                                       sealed ? "was replaced" : "is missing or empty"));
  if (!lost_seal && (has_seal_file_ ? named_log != seal->log : !seal_file.ok() && !sealed))
    return no_records;
  cluster_ = seal->cluster;
  first_file_ = seal->first_file;

  // The note only narrows down the damage, so it is ignored if it cannot be read.
  const Id128 log = has_seal_file_ ? named_log : seal->log;
  const auto note = LogNote::Decode(ReadSmallFile(directory, kLogEndFile).value_or(""));
  if (note && note->end.log == log) noted_ = *note;
  if (lost_seal) {
    const auto files = machine_.log_files()->List();
    if (!files.ok()) return files.status();
    first_file_ = files->empty() ? std::max<uint64_t>(noted_.end.file, 1) : files->front();
    // The note says nothing of older files, which a checkpoint has replaced.
    if (!noted_.files.empty()) first_file_ = noted_.files.begin()->first;
  }
  LogPlace end{log, sealed || lost_seal ? first_file_ : 0};
  if (noted_.end.file >= first_file_) end = noted_.end;
  read = log_->Read(first_file_, end, *this);
  counts_->note.end = log_->flushed();
  return read.ok() && !sealed && !lost_seal && stored_.HasData() ? no_records : read;
}

absl::Status NodeDisk::Take(const LogPlace& end, std::string_view body) {
  counts_->note.Take(end, body);
  noted_.Reaches(end.file, end.offset) ? found_.Take(end, body) : (void)(noted_.is_final = false);
  if (!stored_.TakeEntries(body).ok()) {
    noted_.has_counts = noted_.is_final = false;
    Skip(end.file, end.offset, "an entry is malformed");
  }
  return absl::OkStatus();
}

void NodeDisk::Skip(uint64_t file, uint64_t offset, const std::string& why) {
  NoteDamage(
      absl::StrCat("file ", file, " of the write-ahead log (folder \"log\") is damaged: ", why));
  stored_.SkipEntries(file, noted_.has_counts && noted_.Reaches(file, offset));
}

Task<void> NodeDisk::Rebuild() {
  while (rebuilding_) co_await Sleep(kRoomLook);
  if (!rebuild_) co_return;
  rebuilding_ = true;
  KJ_DEFER(rebuilding_ = false);
  host_.log().Error("the record store is damaged: this node copies what it can read of it",
                    {{"damage", damage_}});
  co_await records_.Rebuild(host_, *rebuild_, kGapRecords);
  const absl::Status opened = Open();
  if (!opened.ok()) co_await Fail(Failed(std::string(opened.message())));
  if (rebuild_) co_await Fail(Failed(absl::StrCat("its copy is damaged, too, after: ", damage_)));
}

// The log counts until all checkpoints are flushed, so a crash only makes the next start do this
// again. Its files stay until the next checkpoint of the node.
Task<void> NodeDisk::RewriteShards(SharedMap map, ReplicaId self, size_t resident_bytes) {
  const uint64_t sequence = stored_.last_sequence() + 1;
  for (ShardId shard = 0; shard < map->shards.size(); ++shard) {
    if (!map->IsDurable(shard)) continue;
    const auto changes = std::make_shared<std::vector<RecordChange>>();
    auto rewrite = [changes, shard, map, self, sequence, resident_bytes, &records = records_,
                    now = host_.clock().Now(),
                    stored = stored_.TakeWithDamage(shard, noted_, found_)] {
      *changes = ShardRecords(shard).Rewrite(now, records, stored, resident_bytes, sequence,
                                             map->shards[shard], self, WitnessesOf(*map, shard));
    };
    auto read = host_.OffloadRead(std::move(rewrite));
    co_await read;
    auto written = records_.Write(host_, std::move(*changes));
    co_await written;
  }
  co_await records_.Flush(host_);
  co_await log_->BeginFile(host_);
  // The seal's write replaces the log and ends the gaps in one step, because a gap may be its own.
  co_await WriteSeal(log_->file());
  stored_ = {};
  const absl::Status read = stored_.ReadCheckpoints(records_);
  if (!read.ok()) co_await Fail(Failed(std::string(read.message())));
}

Task<std::string> NodeDisk::Prepare(SharedMap map, ReplicaId self, size_t resident_bytes) {
  if (must_erase_) co_await Erase();
  co_await Rebuild();
  const Id128 cluster = map->cluster;
  if (cluster_ != cluster && stored_.HasData() && !(cluster_.IsZero() && stored_.has_gaps())) {
    co_await Fail(Failed(absl::StrCat(
        "the actors in the data directory belong to cluster ", cluster_.ToString(),
        ", but this node is in cluster ", cluster.ToString(),
        ": start the node on its data directory for this cluster, or on an empty one")));
  }
  while (stored_.has_gaps() || stored_.has_losses()) {
    cluster_ = cluster;
    auto rewritten =
        RewriteShards(map, self, resident_bytes).AsPromise().catch_([this](kj::Exception&& e) {
          if (records_.damage().ok()) kj::throwFatalException(kj::mv(e));
        });
    co_await rewritten;
    if (records_.damage().ok()) break;
    co_await Close();
    Open().IgnoreError();  // It only finds the damage.
    co_await Rebuild();
  }
  if (cluster_ != cluster) {
    cluster_ = cluster;
    if (log_->file() == 0) co_await log_->BeginFile(host_);
    co_await WriteSeal(log_->file());
  }
  const std::string id = log_->id().ToString();
  if (!has_seal_file_) co_await WriteSealFile(id);
  has_seal_file_ = true;
  if (noted_.is_final) co_await NoteEndOfLog();
  noted_ = found_ = {};
  co_return std::exchange(damage_, "");
}

Task<void> NodeDisk::WriteSeal(uint64_t first_file) {
  MessageOut<wire::DiskSeal> seal;
  seal->setFormatLevel(kLevelOfRecords);
  seal->setClusterHi(cluster_.hi);
  seal->setClusterLo(cluster_.lo);
  seal->setLogHi(log_->id().hi);
  seal->setLogLo(log_->id().lo);
  seal->setFirstFile(first_file);
  std::vector<RecordChange> changes{PutRecord{kSealKey, seal.ToBytes()}};
  const std::string gaps = kGapRecords;
  if (stored_.has_gaps()) changes.emplace_back(EraseRecords{gaps, gaps + '\xff'});
  auto written = records_.Write(host_, std::move(changes));
  co_await written;
  co_await records_.Flush(host_);
  first_file_ = first_file;
  const std::lock_guard lock(counts_->mutex);
  std::erase_if(counts_->note.files, [&](const auto& file) { return file.first < first_file; });
}

kj::Promise<void> NodeDisk::WriteSealFile(std::string_view text) {
  return WriteSmallFile(*machine_.data_directory(), kSealFile, text);
}

// ---- While the workers run

kj::Promise<void> NodeDisk::Sleep(absl::Duration time) const {
  return host_.timer().afterDelay(ToKj(time));
}

// A large log is replaced only once it is as large as the checkpoint would be. So checkpoints at
// most double what the disk has to write.
Task<bool> NodeDisk::IsCheckpointDue(NodeWorkers& workers, absl::Duration age) {
  if (deleted_file_ >= first_file_) co_return true;
  const uint64_t logged = log_->bytes();
  const bool has_room = records_.room() == DiskRoom::kEnough;
  if (age >= (has_room ? kCheckpointEvery : kCheckpointEveryWithoutRoom)) co_return logged > 0;
  if (logged < options_.log_bytes) co_return false;
  auto asked = workers.SumOfImageBytes();
  const uint64_t images = co_await asked;
  co_return logged >= images;
}

Task<void> NodeDisk::KeepCheckpointing(NodeWorkers& workers) {
  for (absl::Time last = host_.clock().Now();;) {
    co_await Sleep(kRoomLook);
    auto asked = IsCheckpointDue(workers, host_.clock().Now() - last);
    const bool due = co_await asked;
    if (!due) continue;
    co_await log_->BeginFile(host_);
    const uint64_t first = log_->file();
    co_await workers.WriteCheckpoints();
    const bool repairs = deleted_file_ >= first_file_ && deleted_file_ < first;
    co_await WriteSeal(first);
    if (repairs) host_.log().Info("the write-ahead log is whole again");
    co_await RemoveLogFilesBefore(machine_, first);
    last = host_.clock().Now();
  }
}

Task<void> NodeDisk::KeepScrubbing() {
  DataDirectory& directory = *machine_.data_directory();
  const auto next = std::make_shared<std::optional<std::string>>();
  std::string noted = ReadSmallFile(directory, kScrubFile).value_or("");
  for (absl::Duration took;;) {
    if (noted.empty())
      co_await Sleep(std::max(options_.scrub_rest, std::min(kScrubRests * took, kScrubRestMax)));
    const absl::Time began = host_.clock().Now();
    *next = noted;
    for (int steps = 1; next->has_value(); ++steps) {
      auto step =
          host_.OffloadRead([next, &records = records_] { *next = ScrubStep(records, **next); });
      co_await step;
      if (next->has_value() ? steps % kScrubStepsPerNote == 0 : !noted.empty()) {
        noted = next->value_or("");
        // Without the note, a restart only repeats some work.
        auto written = WriteSmallFile(directory, kScrubFile, noted).catch_([](kj::Exception&&) {});
        co_await written;
      }
      co_await Sleep(kScrubStepPause);
    }
    took = host_.clock().Now() - began;
  }
}

// Notices if another program, such as a cleaner of old files, has deleted a file of the log. This
// process still has all changes from that file, so a checkpoint repairs the damage.
Task<void> NodeDisk::KeepWatchingLog() {
  for (;;) {
    co_await Sleep(kLogLook);
    co_await NoteEndOfLog();
    const uint64_t last = log_->file();
    auto listed = std::make_shared<absl::StatusOr<std::vector<uint64_t>>>();
    auto listing =
        host_.Offload([listed, &files = *machine_.log_files()] { *listed = files.List(); });
    co_await listing;
    for (uint64_t file = std::max(first_file_, deleted_file_ + 1); listed->ok() && file <= last;
         ++file) {
      if (std::ranges::binary_search(**listed, file)) continue;
      host_.log().Error("a file of the write-ahead log was deleted; a checkpoint replaces it now",
                        {{"file", file}});
      deleted_file_ = file;
    }
  }
}

Task<void> NodeDisk::NoteEndOfLog() {
  std::string note = [this] {
    const std::lock_guard lock(counts_->mutex);
    return counts_->note.Encode();
  }();
  if (note == written_note_) co_return;
  // If the disk is full, the older note stays, and is still true.
  auto noted = WriteSmallFile(*machine_.data_directory(), kLogEndFile, note)
                   .then([this, note] { written_note_ = note; }, [](kj::Exception&&) {});
  co_await noted;
}

Task<void> NodeDisk::EndLog() {
  co_await log_->Close(host_);
  // A log that was not read, or has damage that no checkpoint tells of, keeps its old note.
  if (!damage_.empty() || must_erase_) co_return;
  counts_->note.is_final = true;
  co_await NoteEndOfLog();
}

bool NodeDisk::IsFull() const {
  return records_.room() == DiskRoom::kFull || (log_ != nullptr && log_->lacks_room());
}

absl::Duration NodeDisk::Unfinished() const {
  if (log_ == nullptr || IsFull()) return absl::ZeroDuration();
  return std::max(host_.clock().Now() - log_->waiting_since(), absl::ZeroDuration());
}

// ---- The end

Task<void> NodeDisk::Close() {
  co_await log_->Close(host_);
  // Waits for earlier writes. An error can be ignored, because Open() will meet it again.
  auto written = records_.Write(host_, {}).catch_([](kj::Exception&&) {});
  co_await written;
}

Task<void> NodeDisk::Erase() {
  // Marks the erasure first, so that a start after a crash continues it, instead of reporting
  // damage.
  co_await WriteSealFile(kErasing);
  co_await records_.Clear(host_);
  co_await RemoveLogFilesBefore(machine_, UINT64_MAX);
  co_await WriteSealFile("");
  Reset();
  damage_.clear();
}

}  // namespace troupe
