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

constexpr uint64_t kUnknownLogOffset = UINT64_MAX;

}  // namespace

// ---- Reading

absl::Status WriteAheadLog::Read(uint64_t first, const LogPlace& end, Reader& reader) {
  const auto all = files_.List();
  if (!all.ok()) return all.status();
  // The last block may be unflushed, or only in the cache after a failed flush. This process will
  // build on what it reads, so it reads what is on the disk (P3.28).
  if (!all->empty()) {
    absl::Status settled = files_.Flush(all->back());
    if (settled.ok()) settled = files_.DropCache(all->back());
    if (!settled.ok()) return settled;
  }
  const Id128 new_id = std::exchange(id_, end.log);
  uint64_t expected = first;
  const auto miss_before = [&](uint64_t file) {
    for (; expected < file; ++expected) {
      reader.Skip(file_ = expected, kUnknownLogOffset, "it is missing");
      offset_ = kUnknownLogOffset;
    }
  };
  for (const uint64_t file : *all) {
    if (file < first) continue;  // The process has crashed before it could remove this file.
    miss_before(file);
    const auto bytes = files_.Read(file);
    if (!bytes.ok()) return bytes.status();
    // A file grows only after its head is flushed, so only a short one can be unfinished.
    if (file == all->back() && bytes->size() <= EncodeLogFileHead(file, {}).size() &&
        !DecodeLogFileHead(file, *bytes))
      break;
    if (absl::Status read = ReadFile(file, *bytes, reader); !read.ok()) return read;
    expected = file + 1;
  }
  miss_before(end.file + 1);
  if (file_ == end.file && offset_ < end.offset) {
    reader.Skip(file_, kUnknownLogOffset,
                absl::StrCat("it was flushed up to byte ", end.offset,
                             ", but can be read only up to byte ", offset_));
  }
  if (id_.IsZero()) id_ = new_id;
  flushed_ = {id_, file_, offset_};
  return absl::OkStatus();
}

absl::Status WriteAheadLog::ReadFile(uint64_t file, std::string_view bytes, Reader& reader) {
  const auto head = DecodeLogFileHead(file, bytes);
  if (head && id_.IsZero()) id_ = head->log;
  const bool fits = head && head->log == id_;
  if (file_ != 0 && offset_ != kUnknownLogOffset && (!fits || head->previous_bytes != offset_)) {
    reader.Skip(file_, fits ? head->previous_bytes : kUnknownLogOffset,
                absl::StrCat("it is known to be whole only up to byte ", offset_));
  }
  file_ = file;
  if (!head) reader.Skip(file, 0, "its head has a wrong checksum");
  bool has_blocks = false;
  const auto take = [&](std::string_view body) {
    has_blocks = true;
    bytes_ += body.size();
    return reader.Take({id_, file, static_cast<uint64_t>(body.end() - bytes.begin())}, body);
  };
  const auto end = ReadLogBlocks(id_, file, bytes, take, [&](uint64_t offset) {
    reader.Skip(file, offset,
                absl::StrCat("the block before byte ", offset, " has a wrong checksum"));
  });
  if (!end.ok()) return end.status();
  offset_ = fits || has_blocks ? *end : kUnknownLogOffset;
  if (offset_ == kUnknownLogOffset)
    reader.Skip(file, offset_, "it has no block that belongs to the folder \"records\"");
  return absl::OkStatus();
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
  if (std::lock_guard lock(mutex_); failed_.ok()) flushed_ = {id_, file_, offset_};
  Resolve(writing_.waiters, failed_);
  const std::string_view block = writing_.bytes;
  if (failed_.ok())
    on_flushed_({id_, file_, offset_}, block.substr(std::min(block.size(), kLogBlockHeadBytes)));
  writing_.bytes.clear();
  if (writing_.bytes.capacity() > kKeptBlockBytesMax) writing_.bytes.shrink_to_fit();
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
