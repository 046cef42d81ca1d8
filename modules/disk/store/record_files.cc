#include "troupe/disk/store/record_files.h"

#include <fcntl.h>
#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/iterator.h>
#include <rocksdb/options.h>
#include <rocksdb/table.h>
#include <rocksdb/write_batch.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdarg>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/big_endian.h"
#include "troupe/disk/store/free_space.h"
#include "troupe/runtime/os/posix.h"
#include "troupe/runtime/os/process_limits.h"

namespace troupe {
namespace {

// This file names the format of the store. RocksDB ignores the file. The number in kFormat changes
// when older programs can no longer read the store.
constexpr const char* kFormatFile = "FORMAT";
constexpr const char* kFormat = "troupe records 5";

constexpr size_t kWriteBufferBytes = 16 * 1024 * 1024;
constexpr size_t kCacheBytes = 64 * 1024 * 1024;
// With little memory, a write buffer is only this share of it, and the cache twice as much.
constexpr uint64_t kMemoryShare = 32;
constexpr int kFilterBitsPerKey = 10;
constexpr int kOpenFilesMax = 256;

// Drops RocksDB's own log, which nobody would read. RocksDB also returns all important errors as a
// status.
class NoLog final : public rocksdb::Logger {
 public:
  using Logger::Logv;
  void Logv(const char*, va_list) override {}
};

rocksdb::Options MakeOptions(uint64_t memory_bytes, absl::Duration file_age) {
  rocksdb::Options options;
  // A loss of power can damage only the last write in RocksDB's write-ahead log, and that write was
  // never acknowledged. This mode drops such a write, and reports any other damage. The default,
  // kPointInTimeRecovery, would drop everything after any damage, and so silently lose acknowledged
  // writes.
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
  options.paranoid_checks = true;
  // After an error in the background, RocksDB must not try to recover by itself. The store must be
  // closed and opened again instead.
  options.max_bgerror_resume_count = 0;
  options.info_log = std::make_shared<NoLog>();
  options.stats_dump_period_sec = 0;
  options.stats_persist_period_sec = 0;
  options.max_background_jobs = 2;
  options.bytes_per_sync = 512 << 10;  // Calls would wait behind the flush of a whole table.
  options.ttl = absl::ToInt64Seconds(file_age);
  options.max_open_files = kOpenFilesMax;
  const size_t share = std::max<size_t>(memory_bytes / kMemoryShare, 1 << 20);
  options.write_buffer_size = std::min(kWriteBufferBytes, share);
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = rocksdb::NewLRUCache(std::min(kCacheBytes, 2 * share));
  // Indexes and filters grow with the records, so they are read in parts, through the cache.
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(kFilterBitsPerKey));
  table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  table.partition_filters = true;
  table.cache_index_and_filter_blocks = true;
  options.level_compaction_dynamic_level_bytes = true;
  // Each compaction of the newest tables rewrites the whole first level, so that stays small. Only
  // the last level is worth compressing: it has nine tenths of the data.
  options.max_bytes_for_level_base = 8 * options.write_buffer_size;
  options.target_file_size_base = 2 * options.write_buffer_size;
  options.bottommost_compression = std::exchange(options.compression, rocksdb::kNoCompression);
  // RocksDB 7.8 and 9.10 both know this format, so each can read files that the other wrote.
  table.format_version = 5;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return options;
}

rocksdb::Slice ToSlice(std::string_view text) { return {text.data(), text.size()}; }
std::string_view ToView(const rocksdb::Slice& slice) { return {slice.data(), slice.size()}; }

// Missing or mismatched files count as damage, because nobody but RocksDB changes the files.
bool IsDamage(const rocksdb::Status& status) {
  return status.IsCorruption() || status.IsPathNotFound() || status.IsNotFound() ||
         status.IsInvalidArgument();
}

absl::Status NoRoom(const std::string& path, const std::string& reason) {
  return absl::ResourceExhaustedError(absl::StrCat("the disk of ", path, " is full: ", reason));
}

absl::Status StoreIsDamaged(const std::string& path, const std::string& how) {
  return absl::DataLossError(absl::StrCat(
      "the record store ", path, " is damaged: ", how,
      "; if the other nodes have copies in sync, start this node on an empty data directory"));
}

absl::Status ToStatus(const rocksdb::Status& status, const std::string& path) {
  if (status.ok()) return absl::OkStatus();
  if (status.IsNoSpace()) return NoRoom(path, status.ToString());
  if (IsDamage(status)) return StoreIsDamaged(path, status.ToString());
  if (status.IsNotSupported()) {
    return absl::FailedPreconditionError(
        absl::StrCat("the record store ", path, " is of a format that this RocksDB does not know: ",
                     status.ToString(), "; start the program that wrote it"));
  }
  return absl::UnavailableError(absl::StrCat("the record store ", path,
                                             " cannot be used: ", status.ToString(),
                                             "; mend the disk and start this node again"));
}

absl::Status SystemError(const std::string& path, const std::string& doing, int error) {
  if (error == ENOSPC || error == EDQUOT) return NoRoom(path, ErrnoText(error));
  const std::string text =
      absl::StrCat("the record store ", path, " cannot be used: ", doing, ": ", ErrnoText(error),
                   "; mend the disk and start this node again");
  if (error == EACCES || error == EPERM || error == EROFS) return absl::PermissionDeniedError(text);
  return absl::UnavailableError(text);
}

// Creates a file with this text. Returns 0 or an errno.
int WriteFile(const std::string& file, std::string_view text) {
  OwnFd fd(::open(file.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (!fd) return errno;
  const ssize_t n = Retrying([&] { return ::write(fd.get(), text.data(), text.size()); });
  if (n < 0) return errno;
  if (n != static_cast<ssize_t>(text.size())) return ENOSPC;
  return ::fsync(fd.get()) == 0 ? 0 : errno;
}

int SyncDirectory(const std::string& directory) {
  OwnFd fd(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!fd) return errno;
  return ::fsync(fd.get()) == 0 ? 0 : errno;
}

rocksdb::Status Add(rocksdb::WriteBatch& batch, const RecordChange& change) {
  if (auto* put = std::get_if<PutRecord>(&change)) return batch.Put(put->key, put->value);
  if (auto* erase = std::get_if<EraseRecord>(&change)) return batch.Delete(erase->key);
  const auto& range = std::get<EraseRecords>(change);
  // RocksDB returns an error for an empty range.
  if (range.begin >= range.end) return rocksdb::Status::OK();
  return batch.DeleteRange(range.begin, range.end);
}

// RocksDB takes a damaged end of its manifest for a torn write. It then drops the newest tables,
// but keeps the later writes in its log, so the copies would look whole (P3.27). Therefore each
// write erases the *link* of the one before, and adds its own. A hole leaves two links.
constexpr char kLinks[] = "\xff\xff\xff";

std::string LinkOfWrite(uint64_t number) { return kLinks + ToBigEndian(number); }

absl::StatusOr<uint64_t> FindLastWrite(rocksdb::DB& db, const std::string& path) {
  std::vector<uint64_t> found;
  const std::unique_ptr<rocksdb::Iterator> links(db.NewIterator({}));
  for (links->Seek(kLinks); links->Valid(); links->Next())
    found.push_back(FromBigEndian(ToView(links->key()).substr(sizeof kLinks - 1)));
  if (!links->status().ok()) return ToStatus(links->status(), path);
  if (found.size() > 1) return StoreIsDamaged(path, "it has lost writes, but has later ones");
  return found.empty() ? 0 : found[0];
}

// RocksDB always has a log, but would begin a new one without a word.
absl::Status CheckHasLog(const std::string& path) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(path, error), end; !error && at != end;
       at.increment(error)) {
    if (at->path().extension() == ".log") return absl::OkStatus();
  }
  if (error) return SystemError(path, "list", error.value());
  return StoreIsDamaged(path, "its file *.log, which has the latest changes, is missing");
}

}  // namespace

RecordFiles::RecordFiles(std::string path, uint64_t memory_bytes, absl::Duration file_age)
    : path_(std::move(path)),
      file_age_(file_age),
      memory_bytes_(memory_bytes == 0 ? MemoryLimit() : std::min(memory_bytes, MemoryLimit())) {}

RecordFiles::~RecordFiles() { Close(); }

void RecordFiles::Close() {
  std::unique_lock use(use_);
  {
    std::lock_guard lock(snapshots_mutex_);
    for (const auto& [number, snapshot] : std::exchange(snapshots_, {}))
      open_db_->ReleaseSnapshot(snapshot);
    open_db_ = nullptr;
  }
  db_ = nullptr;
}

uint64_t RecordFiles::TakeSnapshot() {
  std::lock_guard lock(snapshots_mutex_);
  ++last_snapshot_;
  if (open_db_ != nullptr) snapshots_[last_snapshot_] = open_db_->GetSnapshot();
  return last_snapshot_;
}

void RecordFiles::ReleaseSnapshot(uint64_t number) {
  std::lock_guard lock(snapshots_mutex_);
  if (const auto entry = snapshots_.extract(number)) open_db_->ReleaseSnapshot(entry.mapped());
}

absl::Status RecordFiles::Write(std::span<const RecordChange> changes) {
  absl::Status written = CheckRoom();
  if (!written.ok()) return written;
  // After the disk was full, RocksDB accepts no writes until it is reopened. The reopened store has
  // all acknowledged writes, and perhaps also this write. That does no harm, because the caller
  // repeats this write in any case. Until there is room, the old one serves the reads.
  if (must_reopen_) Close();
  written = TryToWrite(changes);
  must_reopen_ = absl::IsResourceExhausted(written);
  return written;
}

// RocksDB looks for old files only when its set of files changes, and flushes only if it has data.
void RecordFiles::Age() {
  std::shared_lock use(use_);
  const auto db = Open(IfMissing::kLeave);
  if (!db.ok() || *db == nullptr || !CheckRoom().ok()) return;
  rocksdb::FlushOptions flush;
  flush.wait = false;
  // The next write meets any error again.
  if ((*db)->Delete({}, "").ok()) (*db)->Flush(flush).PermitUncheckedError();
}

// Returns an error if too little disk space is left. Some space must stay free for the node's
// identity, its vote and its cluster map, which are stored in other files on the same disk.
absl::Status RecordFiles::CheckRoom() const {
  const FreeSpace free = FreeSpaceOf(std::filesystem::path(path_).parent_path().string());
  if (free.usable_bytes > 0) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("the disk of ", path_, " is full: ", free.bytes, " bytes are left"));
}

absl::Status RecordFiles::TryToWrite(std::span<const RecordChange> changes) {
  std::shared_lock use(use_);
  auto db = Open(IfMissing::kMake);
  if (!db.ok()) return db.status();
  rocksdb::WriteBatch batch;
  for (const RecordChange& change : changes) {
    auto added = Add(batch, change);
    if (!added.ok()) return ToStatus(added, path_);
  }
  rocksdb::WriteOptions options;
  options.sync = true;
  rocksdb::Status written = batch.SingleDelete(LinkOfWrite(last_write_));
  if (written.ok()) written = batch.Put(LinkOfWrite(last_write_ + 1), "");
  if (written.ok()) written = (*db)->Write(options, &batch);
  last_write_ += written.ok();
  return ToStatus(written, path_);
}

absl::Status RecordFiles::Scan(
    std::string_view begin, std::string_view end,
    const std::function<void(std::string_view key, std::string_view value)>& show, size_t bytes_max,
    uint64_t snapshot) {
  std::shared_lock use(use_);
  const auto ended = absl::CancelledError(absl::StrCat("the record store ", path_, " is closed"));
  if (scans_end_) return ended;
  rocksdb::ReadOptions options;
  if (snapshot != 0) {
    std::lock_guard lock(snapshots_mutex_);
    if (!snapshots_.contains(snapshot)) return absl::AbortedError("the record store was reopened");
    options.snapshot = snapshots_[snapshot];
  }
  auto db = Open(IfMissing::kLeave);
  if (!db.ok()) return db.status();
  if (*db == nullptr || begin >= end) return absl::OkStatus();
  if (end.size() == begin.size() + 1 && end.starts_with(begin) && end.back() == '\0') {
    std::string value;  // Only a search for one key can use the Bloom filters.
    const rocksdb::Status found = (*db)->Get(options, ToSlice(begin), &value);
    if (found.ok()) show(begin, value);
    return found.IsNotFound() ? absl::OkStatus() : ToStatus(found, path_);
  }
  const rocksdb::Slice bound = ToSlice(end);
  options.iterate_upper_bound = &bound;
  std::unique_ptr<rocksdb::Iterator> records((*db)->NewIterator(options));
  for (records->Seek(ToSlice(begin)); records->Valid(); records->Next()) {
    if (scans_end_) return ended;
    show(ToView(records->key()), ToView(records->value()));
    if (records->value().size() >= bytes_max) break;
    bytes_max -= records->value().size();
  }
  return ToStatus(records->status(), path_);
}

absl::StatusOr<rocksdb::DB*> RecordFiles::Open(IfMissing if_missing) {
  std::lock_guard lock(opening_);
  if (db_ != nullptr) return db_.get();
  auto exists = Exists();
  if (!exists.ok()) return exists.status();
  if (!*exists) {
    if (if_missing == IfMissing::kLeave) return nullptr;
    if (auto made = Make(); !made.ok()) return made;
  }
  if (auto known = CheckFormat(); !known.ok()) return known;
  if (auto logged = CheckHasLog(path_); !logged.ok()) return logged;
  rocksdb::DB* db = nullptr;
  auto opened = rocksdb::DB::Open(MakeOptions(memory_bytes_, file_age_), path_, &db);
  if (!opened.ok()) return ToStatus(opened, path_);
  std::unique_ptr<rocksdb::DB> owned(db);
  const auto last_write = FindLastWrite(*db, path_);
  if (!last_write.ok()) return last_write.status();
  last_write_ = *last_write;
  db_ = std::move(owned);
  std::lock_guard snapshots(snapshots_mutex_);
  return open_db_ = db;
}

absl::StatusOr<bool> RecordFiles::Exists() const {
  struct stat info = {};
  if (::stat(path_.c_str(), &info) == 0) return true;
  if (errno == ENOENT) return false;
  return SystemError(path_, "look", errno);
}

// Creates the store under a temporary name, and renames it when it is complete. So if a store with
// the final name lacks a file, the store is damaged, and must not be silently replaced by a new
// store.
absl::Status RecordFiles::Make() const {
  const std::string unfinished = absl::StrCat(path_, ".tmp");
  std::error_code error;
  std::filesystem::remove_all(unfinished, error);
  if (error) return SystemError(path_, absl::StrCat("remove ", unfinished), error.value());
  rocksdb::Options options = MakeOptions(memory_bytes_, file_age_);
  options.create_if_missing = true;
  rocksdb::DB* db = nullptr;
  auto made = rocksdb::DB::Open(options, unfinished, &db);
  if (!made.ok()) return ToStatus(made, path_);
  made = db->Close();
  delete db;
  if (!made.ok()) return ToStatus(made, path_);
  int failed = WriteFile(absl::StrCat(unfinished, "/", kFormatFile), absl::StrCat(kFormat, "\n"));
  if (failed == 0) failed = SyncDirectory(unfinished);
  if (failed == 0 && ::rename(unfinished.c_str(), path_.c_str()) != 0) failed = errno;
  if (failed == 0) failed = SyncDirectory(std::filesystem::path(path_).parent_path().string());
  return failed == 0 ? absl::OkStatus() : SystemError(path_, "make", failed);
}

absl::Status RecordFiles::CheckFormat() const {
  std::ifstream file(absl::StrCat(path_, "/", kFormatFile), std::ios::binary);
  if (!file && errno != ENOENT) return SystemError(path_, "open FORMAT", errno);
  std::string format;
  std::getline(file, format);
  if (format == kFormat) return absl::OkStatus();
  if (format.empty()) return StoreIsDamaged(path_, "its file FORMAT is missing");
  return absl::FailedPreconditionError(
      absl::StrCat("the record store ", path_, " is of the format \"", format.substr(0, 64),
                   "\", but this program knows only \"", kFormat,
                   "\": start the program that wrote it, or this one on an empty data directory"));
}

}  // namespace troupe
