#include "troupe/actors/replication/write_ahead_log.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/invariant.h"

namespace troupe {
namespace {

constexpr uint64_t kLogFileBytesMax = 16 << 20;  // A start has one whole file in memory at a time.
constexpr size_t kKeptBlockBytesMax = 256 << 10;

absl::Status LogIsDamaged(uint64_t file, absl::string_view how) {
  return absl::DataLossError(
      absl::StrCat("file ", file, " of the write-ahead log (folder \"log\") is damaged: ", how));
}

}  // namespace

// ---- Reading

absl::Status WriteAheadLog::Read(uint64_t first,
                                 absl::FunctionRef<absl::Status(std::string_view)> take) {
  const auto all = files_.List();
  if (!all.ok()) return all.status();
  uint64_t expected = first;
  for (const uint64_t file : *all) {
    if (file < first) continue;  // The process has crashed before it could remove this file.
    if (file != expected++) return LogIsDamaged(expected - 1, "it is missing");
    const auto whole = ReadFile(file, all->back(), take);
    if (!whole.ok()) return whole.status();
    if (*whole) file_ = file;
  }
  flushed_ = {id_, file_, offset_};
  // A killed process may have left its last block unflushed. This process will rely on that block,
  // so it must flush it.
  return file_ == 0 ? absl::OkStatus() : files_.Flush(file_);
}

// Returns false for a last file whose creation was interrupted.
absl::StatusOr<bool> WriteAheadLog::ReadFile(
    uint64_t file, uint64_t last, absl::FunctionRef<absl::Status(std::string_view)> take) {
  const auto bytes = files_.Read(file);
  if (!bytes.ok()) return bytes.status();
  const auto head = DecodeLogFileHead(file, *bytes);
  if (!head) {
    // A file grows only after its head is flushed, so a longer file with a bad head is damaged.
    if (file == last && bytes->size() <= EncodeLogFileHead(file, {}).size()) return false;
    return LogIsDamaged(file, "its head has a wrong checksum");
  }
  if (file_ != 0 && head->log != id_) return LogIsDamaged(file, "it belongs to another log");
  if (file_ != 0 && head->previous_bytes != offset_)
    return LogIsDamaged(file_, absl::StrCat("it can be read only up to byte ", offset_));
  id_ = head->log;
  const auto end = ReadLogBlocks(id_, file, *bytes, [&](std::string_view body) {
    bytes_ += body.size();
    return take(body);
  });
  if (!end.ok()) return LogIsDamaged(file, end.status().message());
  offset_ = *end;
  return true;
}

// ---- Requests

kj::Promise<void> WriteAheadLog::Await(Host& host, std::vector<Waiter>& waiters) {
  auto paf = kj::newPromiseAndFulfiller<void>();
  auto fulfiller = std::make_shared<kj::Own<kj::PromiseFulfiller<void>>>(kj::mv(paf.fulfiller));
  waiters.push_back({&host, fulfiller});
  return paf.promise.attach(std::move(fulfiller));
}

void WriteAheadLog::Resolve(std::vector<Waiter>& waiters, const absl::Status& status) {
  for (Waiter& waiter : waiters) {
    waiter.host->PostControl([weak = std::move(waiter.fulfiller), status] {
      const auto fulfiller = weak.lock();
      if (fulfiller == nullptr) return;
      if (status.ok()) return (*fulfiller)->fulfill();
      (*fulfiller)->reject(Failed(std::string(status.message())));
    });
  }
  waiters.clear();
}

kj::Promise<void> WriteAheadLog::Append(Host& host, std::string_view bytes) {
  const absl::Time now = host.clock().Now();
  std::unique_lock lock(mutex_);
  if (next_.bytes.empty()) {
    next_.bytes.resize(kLogBlockHeadBytes);
    next_.since = now;
  }
  next_.bytes += bytes;
  bytes_ += bytes.size();
  auto flushed = Await(host, next_.waiters);
  const bool idle = !std::exchange(running_, true);
  lock.unlock();
  if (idle) Later(&WriteAheadLog::WriteBlock);
  return flushed;
}

kj::Promise<void> WriteAheadLog::BeginFile(Host& host) {
  std::lock_guard lock(mutex_);
  bytes_ = 0;
  if (!std::exchange(running_, true)) Later(&WriteAheadLog::WriteBlock);
  return Await(host, want_file_);
}

kj::Promise<void> WriteAheadLog::Close(Host& host) {
  std::lock_guard lock(mutex_);
  closed_ = true;
  std::vector<Waiter> waiters;
  auto ended = Await(host, waiters);
  files_.Run([waiters]() mutable { Resolve(waiters, absl::OkStatus()); });
  return ended;
}

LogPlace WriteAheadLog::flushed() const {
  std::lock_guard lock(mutex_);
  return flushed_;
}

absl::Time WriteAheadLog::waiting_since() const {
  std::lock_guard lock(mutex_);
  return std::min(writing_.since, next_.since);
}

// ---- On the thread of the files

void WriteAheadLog::Later(void (WriteAheadLog::*step)(), absl::Duration pause) {
  files_.Run([self = shared_from_this(), step] { (*self.*step)(); }, pause);
}

void WriteAheadLog::WriteBlock() {
  {
    std::lock_guard lock(mutex_);
    if (closed_) return;
    // Each block is flushed before the next is written, or a torn write would look like damage
    // (P3.28). The files differ only if a new one has no block yet.
    TROUPE_INVARIANT(!failed_.ok() || flushed_.file != file_ || flushed_.offset == offset_,
                     flushed_.offset, offset_);
    if (writing_.bytes.empty()) std::swap(writing_, next_);
    creating_.insert(creating_.end(), want_file_.begin(), want_file_.end());
    want_file_.clear();
  }
  absl::Status done = failed_;
  if (done.ok() && (!creating_.empty() || file_ == 0 || offset_ >= kLogFileBytesMax))
    done = CreateFile();
  if (!absl::IsResourceExhausted(done)) Resolve(creating_, done);
  if (done.ok() && !writing_.bytes.empty()) {
    SealLogBlock({id_, file_, offset_}, writing_.bytes);
    done = files_.Write(file_, offset_, writing_.bytes);
  }
  lacks_room_ = absl::IsResourceExhausted(done);
  if (lacks_room_) return Later(&WriteAheadLog::WriteBlock, kRoomLook);
  failed_ = done;
  Later(&WriteAheadLog::FlushBlock);
}

void WriteAheadLog::FlushBlock() {
  if (std::lock_guard lock(mutex_); closed_) return;
  // A flush that has failed may have dropped the bytes, so it is not tried again.
  if (failed_.ok() && !writing_.bytes.empty()) failed_ = files_.Flush(file_);
  if (!failed_.ok()) failed_ = absl::UnavailableError(failed_.message());
  // A waiter hears of success only if its bytes were in the block that was flushed (P3.19).
  TROUPE_INVARIANT(writing_.waiters.empty() || !writing_.bytes.empty(), writing_.waiters.size());
  offset_ += writing_.bytes.size();
  writing_.bytes.clear();
  if (writing_.bytes.capacity() > kKeptBlockBytesMax) writing_.bytes.shrink_to_fit();
  if (std::lock_guard lock(mutex_); failed_.ok()) flushed_ = {id_, file_, offset_};
  Resolve(writing_.waiters, failed_);
  std::lock_guard lock(mutex_);
  writing_.since = absl::InfiniteFuture();
  running_ = !next_.bytes.empty() || !want_file_.empty();
  if (running_) Later(&WriteAheadLog::WriteBlock);
}

absl::Status WriteAheadLog::CreateFile() {
  const std::string head = EncodeLogFileHead(file_ + 1, {id_, offset_});
  absl::Status done = files_.Write(file_ + 1, 0, head);
  if (done.ok()) done = files_.Flush(file_ + 1);
  if (!done.ok()) return done;
  ++file_;
  offset_ = head.size();
  return done;
}

}  // namespace troupe
