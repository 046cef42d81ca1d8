#include "troupe/actors/node/node_disk.h"

#include <algorithm>
#include <cstring>
#include <optional>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/disk.capnp.h"
#include "troupe/membership/map/format_level.h"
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
// This file says how far the log was flushed a moment ago.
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

absl::StatusOr<std::string> ReadSealFile(DataDirectory& directory) {
  const auto read = directory.Read(kSealFile);
  if (!read.ok()) return read.status();
  if (!read->has_value()) return "";
  return std::string(reinterpret_cast<const char*>((*read)->data()), (*read)->size());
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
  const auto seal_file = ReadSealFile(directory);
  if (!seal_file.ok() || seal_file->empty()) return seal_file.status();
  return absl::FailedPreconditionError(
      "the data directory has durable actors, but this program lacks the module for that: link "
      "troupe::all, or add that module (docs/guide/modules.md). Or start the node on an empty "
      "data directory");
}

void NodeDisk::Reset() {
  log_ = std::make_shared<WriteAheadLog>(*machine_.log_files(), host_.RandomId());
  stored_ = {};
  cluster_ = {};
  first_file_ = 1;
  deleted_file_ = 0;
  noted_end_ = {};
  has_seal_file_ = must_erase_ = false;
  damage_.clear();
}

absl::Status NodeDisk::Open() {
  Reset();
  absl::Status read = records_.damage();
  if (read.ok()) read = Read();
  if (!absl::IsDataLoss(read)) return read;
  Reset();
  damage_ = std::string(read.message());
  must_erase_ = true;
  return absl::OkStatus();
}

absl::Status NodeDisk::Read() {
  const auto seal_file = ReadSealFile(*machine_.data_directory());
  if (!seal_file.ok()) return seal_file.status();
  if ((must_erase_ = *seal_file == kErasing)) return absl::OkStatus();
  has_seal_file_ = !seal_file->empty();
  const auto seal = ReadSeal(records_);
  if (!seal.ok()) return seal.status();
  const bool sealed = !seal->log.IsZero();
  if (has_seal_file_ && (!sealed || *seal_file != seal->log.ToString())) {
    return absl::DataLossError(absl::StrCat("the folder \"records\" of the data directory ",
                                            sealed ? "was replaced" : "is missing or empty"));
  }
  cluster_ = seal->cluster;
  first_file_ = seal->first_file;
  absl::Status read = stored_.ReadCheckpoints(records_);
  if (!read.ok()) return read;
  read =
      log_->Read(seal->first_file, [this](auto entries) { return stored_.TakeEntries(entries); });
  if (!read.ok()) return read;
  if (!sealed && stored_.HasData())
    return absl::DataLossError("the folder \"records\" of the data directory is missing or empty");
  if (!sealed || (log_->file() != 0 && log_->id() == seal->log)) return CheckEndOfLog();
  return absl::DataLossError(absl::StrCat("file ", seal->first_file,
                                          " of the write-ahead log (folder \"log\") is missing, or "
                                          "does not belong to the folder \"records\""));
}

// Returns DataLoss if the log is shorter than kLogEndFile says. That file is only an additional
// check, so it is ignored if it cannot be read.
absl::Status NodeDisk::CheckEndOfLog() const {
  const auto note = machine_.data_directory()->Read(kLogEndFile);
  LogPlace noted;
  if (!note.ok() || !note->has_value() || (*note)->size() != sizeof noted) return absl::OkStatus();
  std::memcpy(&noted, (*note)->data(), sizeof noted);
  const LogPlace end = log_->flushed();
  if (noted.log != end.log || std::tie(noted.file, noted.offset) <= std::tie(end.file, end.offset))
    return absl::OkStatus();
  return absl::DataLossError(absl::StrCat(
      "the write-ahead log (folder \"log\") was flushed up to byte ", noted.offset, " of file ",
      noted.file, ", but can be read only up to byte ", end.offset, " of file ", end.file));
}

Task<void> NodeDisk::Prepare(Id128 cluster) {
  if (must_erase_) co_await Erase();
  if (cluster_ == cluster && has_seal_file_) co_return;
  if (cluster_ != cluster && stored_.HasData()) {
    co_await Fail(Failed(absl::StrCat(
        "the actors in the data directory belong to cluster ", cluster_.ToString(),
        ", but this node is in cluster ", cluster.ToString(),
        ": start the node on its data directory for this cluster, or on an empty one")));
  }
  if (cluster_ != cluster) {
    cluster_ = cluster;
    if (log_->file() == 0) co_await log_->BeginFile(host_);
    co_await WriteSeal(log_->file());
  }
  const std::string id = log_->id().ToString();
  co_await WriteSealFile(id);
  has_seal_file_ = true;
}

Task<void> NodeDisk::WriteSeal(uint64_t first_file) {
  MessageOut<wire::DiskSeal> seal;
  seal->setFormatLevel(kLevelOfRecords);
  seal->setClusterHi(cluster_.hi);
  seal->setClusterLo(cluster_.lo);
  seal->setLogHi(log_->id().hi);
  seal->setLogLo(log_->id().lo);
  seal->setFirstFile(first_file);
  auto written = records_.Write(host_, {PutRecord{kSealKey, seal.ToBytes()}});
  co_await written;
  co_await records_.Flush(host_);
  first_file_ = first_file;
}

kj::Promise<void> NodeDisk::WriteSealFile(std::string_view text) {
  const auto bytes = std::as_bytes(std::span(text));
  return machine_.data_directory()->Write(kSealFile, {bytes.begin(), bytes.end()});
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
  for (absl::Duration took;;) {
    co_await Sleep(std::max(options_.scrub_rest, std::min(kScrubRests * took, kScrubRestMax)));
    const absl::Time began = host_.clock().Now();
    for (auto next = std::make_shared<std::optional<std::string>>(""); next->has_value();) {
      auto step =
          host_.OffloadRead([next, &records = records_] { *next = ScrubStep(records, **next); });
      co_await step;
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
  const LogPlace end = log_->flushed();
  if (end.file == noted_end_.file && end.offset == noted_end_.offset) co_return;
  const auto bytes = std::as_bytes(std::span(&end, 1));
  auto written = machine_.data_directory()->Write(kLogEndFile, {bytes.begin(), bytes.end()});
  // If the disk is full, the older note stays, and is still true.
  auto noted = written.then([this, end] { noted_end_ = end; }, [](kj::Exception&&) {});
  co_await noted;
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
}

}  // namespace troupe
