// ImportRecord: the file in which an import notes what has become of each row (../README.md I2).
//
//   the head       128 bytes
//   the entries    16 bytes for each row, in the order of the rows
//   the reasons    why the method has rejected rows, each followed by zeros up to a multiple of 16
//
// Numbers are little-endian. No entry crosses a sector, so a loss of power leaves each either old
// or new. Blocks. Errors: throws FAILED, with the path.
#pragma once

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "kj/io.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/ids.h"

namespace troupe {

enum class RowState : uint8_t {
  kWaiting,   // No call of it has run, or ever will.
  kOpen,      // It may have been sent, and has no answer yet.
  kImported,  // Its method has succeeded.
  kRejected,  // Its method has failed.
  kBad,       // It does not fit the schema.
};

struct RowEntry {
  RowState state() const { return static_cast<RowState>(state_bits); }
  void Become(RowState state) { state_bits = static_cast<uint8_t>(state) & 7U; }

  uint64_t fingerprint = 0;  // Of the actor and the parameters.
  uint32_t number = 0;       // If it is open, that of its call. If rejected, that of its reason.
  uint32_t state_bits : 3 = 0;
  // If it is open, until when it may be sent, in seconds since ImportHead::begun_micros.
  uint32_t until : 29 = 0;
};
static_assert(sizeof(RowEntry) == 16);

struct ImportHead {
  absl::Time begun() const { return absl::FromUnixMicros(begun_micros); }
  absl::Time Until(const RowEntry& open) const { return begun() + absl::Seconds(+open.until); }
  // The name by which a user says which import is to be given up.
  std::string name() const {
    return absl::StrCat(absl::Hex(begun_micros & 0xffffffff, absl::kZeroPad8));
  }

  std::array<char, 16> magic = {"troupe import 1"};
  Id128 session = {};  // Random, and secret.
  Id128 cluster = {};
  uint64_t history = 0;      // Changes when the cluster loses or restores actors.
  uint64_t credentials = 0;  // A hash of those with which the open rows were sent.
  int64_t begun_micros = 0;  // In Unix time.
  uint64_t rows = 0;
  uint64_t digest = 0;  // Of the fingerprints of all rows.
  uint32_t next_call = 1;
  uint32_t is_finished = 0;
  int64_t rejected_written =
      0;  // The modification time of the file of rejected rows, as it was left.
  std::array<uint64_t, 3> spare = {};
};
static_assert(sizeof(ImportHead) == 128);

class ImportRecord {
 public:
  enum class Access : uint8_t { kLook, kLock };

  // Returns null if there is no such file.
  static std::unique_ptr<ImportRecord> Open(const std::string& path, Access access) {
    std::unique_ptr<ImportRecord> record(new ImportRecord(path, O_RDONLY));
    if (record->fd_.get() < 0 && errno == ENOENT) return nullptr;
    record->Expect(record->fd_.get() >= 0);
    if (access == Access::kLock) record->Lock();
    ImportHead& head = record->head;
    const uint64_t bytes = record->Status().st_size;
    if (record->Read(0, &head, sizeof head) < sizeof head || head.magic != ImportHead().magic ||
        head.rows > (bytes - sizeof head) / sizeof(RowEntry))
      record->FailAsDamaged();
    return record;
  }

  // Begins a record that replaces the one at `path` by Commit(), and otherwise vanishes. Call this
  // before you lock the old record, because it also keeps out others while there is none.
  static std::unique_ptr<ImportRecord> Draft(const std::string& path) {
    std::unique_ptr<ImportRecord> record(new ImportRecord(path + ".new", O_RDWR | O_CREAT));
    record->Expect(record->fd_.get() >= 0);
    record->Lock();
    record->replaces_ = path;
    record->Expect(::ftruncate(record->fd_, 0) == 0);
    return record;
  }
  void Commit() {
    Sync();
    Expect(::rename(path_.c_str(), replaces_.c_str()) == 0);
    path_ = std::exchange(replaces_, "");
    const auto folder = std::filesystem::absolute(path_).parent_path();
    const kj::AutoCloseFd directory(::open(folder.c_str(), O_RDONLY | O_CLOEXEC));
    Expect(::fsync(directory.get()) == 0);
  }
  ~ImportRecord() noexcept(false) {
    if (!replaces_.empty()) ::unlink(path_.c_str());
  }
  KJ_DISALLOW_COPY(ImportRecord);

  // Is fast for rising indexes.
  RowEntry At(uint64_t index) {
    if (index < first_cached_ || index >= first_cached_ + cached_.size()) {
      Write();
      first_cached_ = index;
      cached_.resize(std::min<uint64_t>(kEntriesAtOnce, head.rows - index));
      const size_t bytes = cached_.size() * sizeof(RowEntry);
      if (Read(OffsetOf(index), cached_.data(), bytes) < bytes) FailAsDamaged();
    }
    const RowEntry& entry = cached_.at(index - first_cached_);
    if (entry.state() > RowState::kBad) FailAsDamaged();
    return entry;
  }
  void Put(uint64_t index, const RowEntry& entry) {
    if (index >= first_cached_ && index < first_cached_ + cached_.size())
      cached_[index - first_cached_] = entry;
    unwritten_[index] = entry;
    if (unwritten_.size() >= kEntriesAtOnce) Write();
  }

  // `head.rows` must not change afterwards.
  uint32_t AddReason(std::string reason) {
    reason.resize(std::min(reason.size(), kReasonBytesMax - 1));
    reason.resize((reason.size() / sizeof(RowEntry) + 1) * sizeof(RowEntry));
    WriteAt(OffsetOf(head.rows + next_reason_), reason.data(), reason.size());
    return std::exchange(next_reason_, next_reason_ + reason.size() / sizeof(RowEntry));
  }
  std::string ReasonOf(const RowEntry& rejected) const {
    std::array<char, kReasonBytesMax> reason = {};
    Read(OffsetOf(head.rows + rejected.number), reason.data(), reason.size() - 1);
    return reason.data();
  }

  // After Write(), the head and all entries survive a kill. After Sync(), also a loss of power.
  void Write() {
    std::vector<RowEntry> run;
    while (!unwritten_.empty()) {
      const uint64_t first = unwritten_.begin()->first;
      for (run.clear(); !unwritten_.empty() && unwritten_.begin()->first == first + run.size();)
        run.push_back(unwritten_.extract(unwritten_.begin()).mapped());
      WriteAt(OffsetOf(first), run.data(), run.size() * sizeof(RowEntry));
    }
  }
  void Sync() {
    // The head comes first, so that no number of a call is given out twice.
    WriteAt(0, &head, sizeof head);
    Write();
    Expect(::fdatasync(fd_) == 0);
  }

  ImportHead head;

 private:
  static constexpr size_t kEntriesAtOnce = 4096;
  static constexpr size_t kReasonBytesMax = 512;

  ImportRecord(std::string path, int flags)
      : path_(std::move(path)), fd_(::open(path_.c_str(), flags | O_CLOEXEC, 0600)) {}

  static uint64_t OffsetOf(uint64_t index) { return sizeof(ImportHead) + index * sizeof(RowEntry); }

  void Expect(bool has_worked) const {
    if (has_worked) return;
    Throw(Failed(absl::StrCat("cannot keep the import's record in ", path_, ": ",
                              std::strerror(errno), "; --dir chooses another directory")));
  }
  [[noreturn]] void FailAsDamaged() const {
    Throw(Failed(path_ +
                 " is damaged, or no record of this version of troupe, so it is not known "
                 "which rows are imported; without that file, all rows are imported again"));
  }
  struct stat Status() const {
    struct stat status = {};
    Expect(::fstat(fd_, &status) == 0);
    return status;
  }
  // The lock's previous owner may have renamed or deleted the file since it was opened.
  void Lock() const {
    const bool is_locked = ::flock(fd_, LOCK_EX | LOCK_NB) == 0;
    Expect(is_locked || errno == EWOULDBLOCK);
    struct stat named = {};
    if (!is_locked || ::stat(path_.c_str(), &named) != 0 || named.st_ino != Status().st_ino)
      Throw(Failed("another `troupe import` of this file is running: it has locked " + path_));
  }
  size_t Read(uint64_t offset, void* to, size_t bytes) const {
    const ssize_t got = ::pread(fd_, to, bytes, static_cast<off_t>(offset));
    Expect(got >= 0);
    return static_cast<size_t>(got);
  }
  void WriteAt(uint64_t offset, const void* from, size_t bytes) const {
    for (size_t done = 0; done < bytes;) {
      const ssize_t put = ::pwrite(fd_, static_cast<const char*>(from) + done, bytes - done,
                                   static_cast<off_t>(offset + done));
      Expect(put > 0);
      done += static_cast<size_t>(put);
    }
  }

  std::string path_;
  const kj::AutoCloseFd fd_;
  std::string replaces_;  // Empty unless this is a draft.
  uint64_t first_cached_ = 0;
  std::vector<RowEntry> cached_;
  std::map<uint64_t, RowEntry> unwritten_;
  uint32_t next_reason_ = 0;
};

}  // namespace troupe
