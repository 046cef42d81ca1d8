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
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdarg>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "troupe/disk/store/descriptor_wait.h"
#include "troupe/disk/store/free_space.h"
#include "troupe/disk/store/record_rescue.h"
#include "troupe/runtime/invariant.h"
#include "troupe/runtime/os/posix.h"
#include "troupe/runtime/os/process_limits.h"
#include "troupe/runtime/thread_name.h"

namespace troupe {
namespace {

// This file names the format of the store. RocksDB ignores the file. The number in kFormat changes
// when older programs can no longer read the store.
constexpr const char* kFormatFile = "FORMAT";
constexpr const char* kFormat = "troupe records 6";

constexpr size_t kWriteBufferBytes = 16 * 1024 * 1024;
constexpr size_t kCacheBytes = 64 * 1024 * 1024;
// With little memory, a write buffer is only this share of it, and the cache twice as much.
constexpr uint64_t kMemoryShare = 32;
constexpr int kFilterBitsPerKey = 10;
constexpr int kOpenFilesMax = 256;
constexpr size_t kLongScanBytes =
    1 << 20;  // Such a scan would only push other blocks from the cache.

// A compaction needs room for its output before it frees its input. That is at most the whole
// store, and at most twice this size.
constexpr uint64_t kCompactionBytesMax = 256 << 20;
// The room for the write-ahead log and for the checkpoint that replaces it.
constexpr uint64_t kCheckpointRoomBytes = 96 << 20;
constexpr uint64_t kCheckpointRoomShare = 8;  // Of a small disk.
constexpr std::chrono::nanoseconds kCompactionPause = std::chrono::seconds(2);

// Drops RocksDB's own log, which nobody would read. RocksDB also returns all important errors as a
// status.
class NoLog final : public rocksdb::Logger {
 public:
  using Logger::Logv;
  void Logv(const char*, va_list) override {}
};

rocksdb::Options MakeOptions(uint64_t memory_bytes, absl::Duration file_age) {
  rocksdb::Options options;
  options.env = EnvThatWaitsForDescriptors();
  options.paranoid_checks = true;
  // After an I/O error in the background, nobody knows what is on the disk.
  options.max_bgerror_resume_count = 0;
  options.info_log = std::make_shared<NoLog>();
  options.stats_dump_period_sec = 0;
  options.stats_persist_period_sec = 0;
  options.max_background_jobs = 2;
  options.max_compaction_bytes = kCompactionBytesMax;
  options.manifest_preallocation_size = 64 << 10;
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

absl::Status NoRoom(const std::string& path, const std::string& reason) {
  return absl::ResourceExhaustedError(absl::StrCat("the disk of ", path, " is full: ", reason));
}

absl::Status StoreIsDamaged(const std::string& path, const std::string& how) {
  return absl::DataLossError(absl::StrCat("the record store ", path, " is damaged: ", how));
}

absl::Status ToStatus(const rocksdb::Status& status, const std::string& path) {
  if (status.ok()) return absl::OkStatus();
  // RocksDB is busy while it tries to recover from a full disk by itself.
  if (status.IsNoSpace() || status.IsBusy()) return NoRoom(path, status.ToString());
  if (IsRocksDamage(status)) return StoreIsDamaged(path, status.ToString());
  if (status.IsNotSupported() || status.IsInvalidArgument()) {
    return absl::FailedPreconditionError(
        absl::StrCat("the record store ", path, " is of a format that this RocksDB does not know: ",
                     status.ToString(), "; start the program that wrote it"));
  }
  return absl::UnavailableError(absl::StrCat("the record store ", path,
                                             " cannot be used: ", status.ToString(),
                                             "; repair the disk and start this node again"));
}

absl::Status ToStatusOfRead(const rocksdb::Status& status, const std::string& path) {
  return IsUnreadable(status) ? StoreIsDamaged(path, status.ToString()) : ToStatus(status, path);
}

absl::Status SystemError(const std::string& path, const std::string& doing, int error) {
  if (error == ENOSPC || error == EDQUOT) return NoRoom(path, ErrnoText(error));
  const std::string text =
      absl::StrCat("the record store ", path, " cannot be used: ", doing, ": ", ErrnoText(error),
                   "; repair the disk and start this node again");
  if (error == EACCES || error == EPERM || error == EROFS) return absl::PermissionDeniedError(text);
  return absl::UnavailableError(text);
}

// Creates a file with this text. Returns 0 or an errno.
int WriteFile(const std::string& file, std::string_view text) {
  OwnFd fd = OpenWaiting(file, O_WRONLY | O_CREAT | O_TRUNC);
  if (!fd) return errno;
  const ssize_t n = Retrying([&] { return ::write(fd.get(), text.data(), text.size()); });
  if (n < 0) return errno;
  if (n != static_cast<ssize_t>(text.size())) return ENOSPC;
  return ::fsync(fd.get()) == 0 ? 0 : errno;
}

int SyncDirectory(const std::string& directory) {
  OwnFd fd = OpenWaiting(directory, O_RDONLY | O_DIRECTORY);
  if (!fd) return errno;
  return ::fsync(fd.get()) == 0 ? 0 : errno;
}

int RemoveTree(const std::string& directory) {
  std::error_code error;
  WaitingForDescriptors([&] {
    std::filesystem::remove_all(directory, error);
    return (errno = error.value()) == 0;
  });
  return error.value();
}

// Moves the folder `from`, if it exists, into `parent`, under a number. Returns 0 or an errno.
int MoveInto(const std::string& from, const std::string& parent) {
  if (::access(from.c_str(), F_OK) != 0) return errno == ENOENT ? 0 : errno;
  if (::mkdir(parent.c_str(), 0700) != 0 && errno != EEXIST) return errno;
  std::string to;
  for (int number = 1; ::access((to = absl::StrCat(parent, "/", number)).c_str(), F_OK) == 0;)
    ++number;
  return ::rename(from.c_str(), to.c_str()) == 0 ? SyncDirectory(parent) : errno;
}

uint64_t BytesOfFolder(const std::string& directory) {
  uint64_t bytes = 0;
  std::error_code error;
  for (const auto& file : std::filesystem::directory_iterator(directory, error)) {
    const uint64_t size = file.file_size(error);
    if (!error) bytes += size;
  }
  return bytes;
}

rocksdb::Status Add(rocksdb::WriteBatch& batch, const RecordChange& change) {
  if (auto* put = std::get_if<PutRecord>(&change)) return batch.Put(put->key, put->value);
  if (auto* erase = std::get_if<EraseRecord>(&change)) return batch.Delete(erase->key);
  const auto& range = std::get<EraseRecords>(change);
  // RocksDB returns an error for an empty range.
  if (range.begin >= range.end) return rocksdb::Status::OK();
  return batch.DeleteRange(range.begin, range.end);
}

// Returns about how large the batch will be. A batch that grows is copied again and again.
size_t BytesOfBatch(std::span<const RecordChange> changes) {
  constexpr size_t kBytesPerChange = 16;
  size_t bytes = kBytesPerChange * (changes.size() + 1);
  for (const RecordChange& change : changes) {
    if (const auto* put = std::get_if<PutRecord>(&change))
      bytes += put->key.size() + put->value.size();
  }
  return bytes;
}

// The node's own write-ahead log has all that is not flushed yet.
rocksdb::WriteOptions WithoutLog() {
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  return options;
}

std::chrono::nanoseconds SteadyTime() {
  return std::chrono::steady_clock::now().time_since_epoch();
}

}  // namespace

RecordFiles::RecordFiles(std::string path, uint64_t memory_bytes, absl::Duration file_age)
    : path_(std::move(path)),
      file_age_(file_age),
      memory_bytes_(memory_bytes == 0 ? MemoryLimit() : std::min(memory_bytes, MemoryLimit())) {}

RecordFiles::~RecordFiles() { Close(); }

void RecordFiles::Close() {
  EndCompaction();
  std::unique_lock use(use_);
  {
    std::lock_guard lock(mutex_);
    for (const auto& [number, snapshot] : std::exchange(snapshots_, {}))
      open_db_->ReleaseSnapshot(snapshot);
    open_db_ = nullptr;
  }
  db_ = nullptr;
  read_only_ = must_resume_ = false;
}

uint64_t RecordFiles::TakeSnapshot() {
  std::lock_guard lock(mutex_);
  ++last_snapshot_;
  if (open_db_ != nullptr) snapshots_[last_snapshot_] = open_db_->GetSnapshot();
  return last_snapshot_;
}

void RecordFiles::ReleaseSnapshot(uint64_t number) {
  std::lock_guard lock(mutex_);
  if (const auto entry = snapshots_.extract(number)) open_db_->ReleaseSnapshot(entry.mapped());
}

absl::Status RecordFiles::damage() const {
  std::lock_guard lock(mutex_);
  return damage_;
}

absl::Status RecordFiles::Noted(absl::Status status) {
  if (!absl::IsDataLoss(status)) return status;
  std::lock_guard lock(mutex_);
  damage_.Update(status);
  return status;
}

absl::Status RecordFiles::Write(std::span<const RecordChange> changes) {
  if (changes.empty()) return absl::OkStatus();
  rocksdb::WriteBatch batch(BytesOfBatch(changes));
  for (const RecordChange& change : changes) {
    if (const auto added = Add(batch, change); !added.ok()) return ToStatus(added, path_);
    has_erasures_ |= !std::holds_alternative<PutRecord>(change);
  }
  return Change([&](rocksdb::DB& db) { return ToStatus(db.Write(WithoutLog(), &batch), path_); });
}

absl::Status RecordFiles::Flush() {
  return Change([this](rocksdb::DB& db) { return ToStatus(db.Flush({}), path_); });
}

// Closing the database would drop the writes that are only in memory, so it is resumed instead.
absl::Status RecordFiles::Change(const std::function<absl::Status(rocksdb::DB&)>& change) {
  if (read_only_ && LookAtRoom() != DiskRoom::kFull) Close();
  std::shared_lock use(use_);
  const auto db = Open(IfMissing::kMake);
  if (!db.ok()) return Noted(db.status());
  if (read_only_) return NoRoom(path_, "the store is open only for reading");
  absl::Status done = must_resume_ ? ToStatus((*db)->Resume(), path_) : absl::OkStatus();
  if (done.ok()) done = change(**db);
  must_resume_ = absl::IsResourceExhausted(done);
  return Noted(done);
}

absl::Status RecordFiles::Clear() {
  Close();
  std::unique_lock use(use_);
  // The store vanishes as a whole. Make() removes what a crash leaves of it.
  const std::string unfinished = absl::StrCat(path_, ".tmp");
  RemoveTree(unfinished);
  RemoveTree(absl::StrCat(path_, ".new"));
  int failed = ::rename(path_.c_str(), unfinished.c_str()) == 0 || errno == ENOENT ? 0 : errno;
  if (failed == 0) failed = SyncDirectory(std::filesystem::path(path_).parent_path().string());
  if (failed != 0) return SystemError(path_, "remove", failed);
  RemoveTree(unfinished);
  use.unlock();
  Close();  // A late scan may have opened the old files again.
  std::lock_guard lock(mutex_);
  damage_ = absl::OkStatus();
  return absl::OkStatus();
}

// A damaged block stays in its table, where it would stop each compaction. So the store is copied.
absl::Status RecordFiles::Rebuild(RecordStore::Keep keep, const std::string& gap_prefix) {
  Close();
  std::unique_lock use(use_);
  if (const auto exists = Exists(); !exists.ok()) return exists.status();
  const std::string parent = std::filesystem::path(path_).parent_path().string();
  if (keep == RecordStore::Keep::kReadable &&
      FreeSpaceOf(parent).usable_bytes < BytesOfFolder(path_))
    return NoRoom(path_, "there is no room for a copy of the store");
  const std::string unfinished = absl::StrCat(path_, ".copy"), next = absl::StrCat(path_, ".new");
  RemoveTree(unfinished);
  RemoveTree(next);
  RecordFiles copy(unfinished, memory_bytes_, file_age_);
  absl::Status copied = CopyTo(copy, keep, gap_prefix);
  if (copied.ok()) copied = copy.Flush();
  copy.Close();
  if (!copied.ok()) {
    RemoveTree(unfinished);
    return copied;
  }
  // After a crash, Exists() does the last of these steps.
  int failed = ::rename(unfinished.c_str(), next.c_str()) == 0 ? SyncDirectory(parent) : errno;
  if (failed == 0) failed = MoveInto(path_, absl::StrCat(path_, ".damaged"));
  if (failed != 0) return SystemError(path_, "replace", failed);
  if (const auto exists = Exists(); !exists.ok()) return exists.status();
  use.unlock();
  Close();  // A late scan may have opened the old files again.
  std::lock_guard lock(mutex_);
  damage_ = absl::OkStatus();
  return absl::OkStatus();
}

absl::Status RecordFiles::CopyTo(RecordFiles& copy, RecordStore::Keep keep,
                                 const std::string& gap_prefix) const {
  constexpr size_t kCopiedAtOnceBytes = 1 << 20;
  std::vector<RecordChange> changes;
  size_t bytes = 0;
  absl::Status written;
  const auto put = [&](std::string_view key, std::string_view value) {
    changes.emplace_back(PutRecord{std::string(key), std::string(value)});
    if ((bytes += key.size() + value.size()) >= kCopiedAtOnceBytes) {
      written = copy.Write(std::exchange(changes, {}));
      bytes = 0;
    }
    if (scans_end_)
      written = absl::CancelledError(absl::StrCat("the record store ", path_, " is closed"));
    return written.ok();
  };
  std::vector<EraseRecords> gaps{{"", kEndOfKeys}};
  if (keep == RecordStore::Keep::kReadable) {
    const auto rescued = RescueRecords(MakeOptions(memory_bytes_, file_age_), path_, put, gaps);
    if (!rescued.ok()) return ToStatus(rescued, path_);
  }
  if (!written.ok()) return written;
  for (const EraseRecords& gap : gaps)
    changes.emplace_back(PutRecord{gap_prefix + gap.begin, gap.end});
  return copy.Write(changes);
}

// If this fails, the old files only take room.
void RecordFiles::Release(RecordStore::OldFiles old_files) {
  for (const char* left_by_crash : {".copy", ".new", ".tables"})
    RemoveTree(absl::StrCat(path_, left_by_crash));
  const std::string aside = absl::StrCat(path_, ".damaged");
  old_files == RecordStore::OldFiles::kDelete ? RemoveTree(aside)
                                              : MoveInto(aside, absl::StrCat(path_, ".salvaged"));
}

// RocksDB looks for old files only when its set of files changes, and flushes only if it has data.
void RecordFiles::Age() {
  std::shared_lock use(use_);
  const auto db = Open(IfMissing::kLeave);
  if (!db.ok() || *db == nullptr || room_ == DiskRoom::kFull) return;
  rocksdb::FlushOptions flush;
  flush.wait = false;
  // The next write meets any error again.
  if ((*db)->Delete(WithoutLog(), "").ok()) (*db)->Flush(flush).PermitUncheckedError();
}

DiskRoom RecordFiles::LookAtRoom() {
  const FreeSpace free = FreeSpaceOf(std::filesystem::path(path_).parent_path().string());
  rocksdb::DB* const db = [this] {  // Only this thread closes it.
    std::lock_guard lock(mutex_);
    return open_db_;
  }();
  uint64_t stored = 0;
  if (db != nullptr) db->GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &stored);
  uint64_t needed = std::min(stored, 2 * kCompactionBytesMax) +
                    std::min(kCheckpointRoomBytes, free.disk_bytes / kCheckpointRoomShare);
  // Each checkpoint frees the room of the log, which would otherwise let the answer flap.
  if (room_ != DiskRoom::kEnough) needed += needed / 4;
  room_bytes_ = free.usable_bytes - std::min(free.usable_bytes, needed);
  room_ = free.usable_bytes == 0        ? DiskRoom::kFull
          : free.usable_bytes <= needed ? DiskRoom::kLow
                                        : DiskRoom::kEnough;
  if (room_ != DiskRoom::kEnough && db != nullptr && !read_only_) CompactIfErased(*db);
  return room_;
}

void RecordFiles::CompactIfErased(rocksdb::DB& db) {
  if (!has_erasures_ || SteadyTime().count() < next_compaction_) return;
  EndCompaction();
  has_erasures_ = false;
  next_compaction_ = INT64_MAX;
  compaction_ = std::thread([this, &db] {
    SetThreadName("compaction");
    const auto began = SteadyTime();
    rocksdb::CompactRangeOptions options;
    options.exclusive_manual_compaction = false;
    options.canceled = &compaction_ends_;
    (void)Noted(ToStatus(db.CompactRange(options, nullptr, nullptr), path_));
    const auto ended = SteadyTime();
    next_compaction_ = (ended + std::max(kCompactionPause, 2 * (ended - began))).count();
  });
}

void RecordFiles::EndCompaction() {
  if (!compaction_.joinable()) return;
  compaction_ends_ = true;
  compaction_.join();
  compaction_ends_ = false;
}

absl::Status RecordFiles::Scan(
    std::string_view begin, std::string_view end,
    const std::function<void(std::string_view key, std::string_view value)>& show, size_t bytes_max,
    uint64_t snapshot, Direction direction) {
  std::shared_lock use(use_);
  const auto ended = absl::CancelledError(absl::StrCat("the record store ", path_, " is closed"));
  if (scans_end_) return ended;
  rocksdb::ReadOptions options;
  if (snapshot != 0) {
    std::lock_guard lock(mutex_);
    if (!snapshots_.contains(snapshot)) return absl::AbortedError("the record store was reopened");
    options.snapshot = snapshots_[snapshot];
  }
  auto db = Open(IfMissing::kLeave);
  if (!db.ok()) return Noted(db.status());
  if (*db == nullptr || begin >= end) return absl::OkStatus();
  if (end.size() == begin.size() + 1 && end.starts_with(begin) && end.back() == '\0') {
    std::string value;  // Only a search for one key can use the Bloom filters.
    const rocksdb::Status found = (*db)->Get(options, ToSlice(begin), &value);
    if (found.ok()) show(begin, value);
    return found.IsNotFound() ? absl::OkStatus() : Noted(ToStatusOfRead(found, path_));
  }
  const bool forwards = direction == Direction::kForwards;
  const rocksdb::Slice first = ToSlice(begin), bound = ToSlice(end);
  options.iterate_upper_bound = &bound;
  if (!forwards) options.iterate_lower_bound = &first;
  options.fill_cache = bytes_max < kLongScanBytes || bytes_max == SIZE_MAX;
  std::unique_ptr<rocksdb::Iterator> records((*db)->NewIterator(options));
  forwards ? records->Seek(first) : records->SeekToLast();
  for (; records->Valid(); forwards ? records->Next() : records->Prev()) {
    if (scans_end_) return ended;
    show(ToView(records->key()), ToView(records->value()));
    if (records->value().size() >= bytes_max) break;
    bytes_max -= records->value().size();
  }
  return Noted(ToStatusOfRead(records->status(), path_));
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
  // RocksDB would only say that an argument is invalid.
  if (::access(absl::StrCat(path_, "/CURRENT").c_str(), F_OK) != 0 && errno == ENOENT)
    return StoreIsDamaged(path_, "its file CURRENT is missing");
  OpenedDb db = nullptr;
  const rocksdb::Options options = MakeOptions(memory_bytes_, file_age_);
  auto opened = rocksdb::DB::Open(options, path_, &db);
  const bool full = opened.IsNoSpace();
  if (full) opened = rocksdb::DB::OpenForReadOnly(options, path_, &db);
  if (!opened.ok()) return ToStatus(opened, path_);
  read_only_ = full;
  db_ = std::unique_ptr<rocksdb::DB>(std::move(db));
  std::lock_guard snapshots(mutex_);
  // Close() has ended all snapshots. One of an earlier database would show records of another time,
  // or of a store that has been replaced.
  TROUPE_INVARIANT(open_db_ == nullptr && snapshots_.empty(), path_, snapshots_.size());
  return open_db_ = db_.get();
}

absl::StatusOr<bool> RecordFiles::Exists() const {
  struct stat info = {};
  if (::stat(path_.c_str(), &info) == 0) return true;
  if (errno != ENOENT) return SystemError(path_, "look", errno);
  const std::string rebuilt = absl::StrCat(path_, ".new");
  if (::stat(rebuilt.c_str(), &info) != 0) return false;
  const std::string parent = std::filesystem::path(path_).parent_path().string();
  const int failed = ::rename(rebuilt.c_str(), path_.c_str()) == 0 ? SyncDirectory(parent) : errno;
  if (failed != 0) return SystemError(path_, "replace", failed);
  return true;
}

// Creates the store under a temporary name, and renames it when it is complete. So if a store with
// the final name lacks a file, the store is damaged, and must not be silently replaced by a new
// store.
absl::Status RecordFiles::Make() const {
  const std::string unfinished = absl::StrCat(path_, ".tmp");
  if (const int error = RemoveTree(unfinished); error != 0)
    return SystemError(path_, absl::StrCat("remove ", unfinished), error);
  rocksdb::Options options = MakeOptions(memory_bytes_, file_age_);
  options.create_if_missing = true;
  OpenedDb db = nullptr;
  auto made = rocksdb::DB::Open(options, unfinished, &db);
  if (!made.ok()) return ToStatus(made, path_);
  made = std::unique_ptr<rocksdb::DB>(std::move(db))->Close();
  if (!made.ok()) return ToStatus(made, path_);
  int failed = WriteFile(absl::StrCat(unfinished, "/", kFormatFile), absl::StrCat(kFormat, "\n"));
  if (failed == 0) failed = SyncDirectory(unfinished);
  if (failed == 0 && ::rename(unfinished.c_str(), path_.c_str()) != 0) failed = errno;
  if (failed == 0) failed = SyncDirectory(std::filesystem::path(path_).parent_path().string());
  return failed == 0 ? absl::OkStatus() : SystemError(path_, "make", failed);
}

absl::Status RecordFiles::CheckFormat() const {
  std::ifstream file;
  WaitingForDescriptors([&] {
    file.open(absl::StrCat(path_, "/", kFormatFile), std::ios::binary);
    return file.is_open();
  });
  if (!file && errno != ENOENT) return SystemError(path_, "open FORMAT", errno);
  std::string format;
  std::getline(file, format);
  if (format == kFormat) return absl::OkStatus();
  absl::string_view number = format;
  if (uint32_t other = 0;
      !absl::ConsumePrefix(&number, "troupe records ") || !absl::SimpleAtoi(number, &other))
    return StoreIsDamaged(path_, "its file FORMAT is missing or garbled");
  return absl::FailedPreconditionError(
      absl::StrCat("the record store ", path_, " is of the format \"", format.substr(0, 64),
                   "\", but this program knows only \"", kFormat,
                   "\": start the program that wrote it, or this one on an empty data directory"));
}

}  // namespace troupe
