#include "troupe/disk/redo/node_redo_log.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/node.h"
#include "troupe/disk/redo/worker_redo.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// A write that hangs holds up calls for at most five looks. After six, primaries would remove this
// node's copies as silent.
constexpr int kLooksPerSilence = 6;
constexpr int kLooksUntilHung = 2;
constexpr int kLooksUntilCalm = 20;
// While the disk hangs, so much may wait for it. After that, the log must be written anew.
constexpr size_t kWaitingBytesMax = 32 << 20;
constexpr size_t kKeptBlockBytesMax = 4 << 20;
constexpr char kHangs[] = "its disk hangs, or is too slow";
constexpr uint64_t kSpareRoomBytes = 1 << 20;
// Erased and overwritten state leaves the disk within this time.
constexpr auto kRenewEvery = 30 * kj::MINUTES;

// Runs `work` without the mutex.
template <typename Work>
auto Unlocked(std::unique_lock<std::mutex>& lock, Work work) {
  lock.unlock();
  KJ_DEFER(lock.lock());
  return work();
}

}  // namespace

// ---- The start and the end

absl::StatusOr<std::unique_ptr<NodeRedoLog>> NodeRedoLog::Open(NodeSelf& node,
                                                               std::unique_ptr<RedoFiles> files,
                                                               uint64_t slack_bytes) {
  Host& host = node.machine().control();
  auto names = files->List();
  if (!names.ok()) return names.status();
  auto read = ReadRedoLog(*files, *names, host.clock().Now());
  const bool is_new = absl::IsDataLoss(read.status());
  if (is_new) {
    if (!names->empty()) {
      host.log().Warning(
          "the redo log may lack answered calls, so this node starts without the state of types "
          "that are not durable",
          {{"reason", std::string(read.status().message())}});
    }
    std::ranges::sort(*names, std::greater());  // The marker goes first.
    for (const std::string& name : *names) {
      if (auto removed = files->Remove(name); !removed.ok()) return removed;
    }
    read = RedoContents{.log = host.RandomId(), .marker = "", .first = 1, .copies = {}};
  }
  if (!read.ok()) return read.status();
  // No loss of power may bring back a marker that this or the last process has taken away.
  if (auto flushed = names->empty() ? absl::OkStatus() : files->Flush(""); !flushed.ok())
    return flushed;
  std::unique_ptr<NodeRedoLog> log(
      new NodeRedoLog(node, std::move(files), *std::move(read), slack_bytes));
  if (!is_new) return log;
  Lock lock(log->mutex_);
  log->restored_.reset();
  absl::Status begun = log->appender_.EndImages();
  if (begun.ok()) begun = log->UpdateMarker(lock, Marker::kCached);
  if (!begun.ok()) log->Discard(lock, begun);
  return log;
}

NodeRedoLog::NodeRedoLog(NodeSelf& node, std::unique_ptr<RedoFiles> files, RedoContents read,
                         uint64_t slack_bytes)
    : node_(node),
      control_(node.machine().control()),
      look_every_(node.options().membership.times.silence / kLooksPerSilence),
      slack_bytes_(slack_bytes),
      id_(read.log),
      files_(std::move(files)),
      appender_(*files_, read),
      block_(sizeof(RedoBlockHead), '\0'),
      restored_(std::move(read.copies)),
      workers_(node.options().workers),
      entries_(block_),
      revocable_(appender_.marker() != Marker::kFlushed),
      tasks_(control_.log(), "redo log failed") {
  tasks_.add(RenewOften());
  files_->Run(RedoFiles::Lane::kRevoking, [] {});  // Its thread must not need the disk to start.
}

std::unique_ptr<RedoWriter> NodeRedoLog::StartWriter(Host& host, size_t index,
                                                     RedoWriter::Owner& owner) {
  return std::make_unique<WorkerRedo>(*this, host, index, workers_.size(), owner);
}

// Flushes what has piled up on another lane, so that calls do not wait for that.
void NodeRedoLog::KeepFlushed() {
  files_->Run(RedoFiles::Lane::kRemoving, [this] {
    const absl::Status flushed = appender_.FlushAll();
    Lock lock(mutex_);
    if (!flushed.ok()) return Fail(flushed);  // The kernel reports a failed write only once.
    flushes_ = true;
    Kick(lock);
  });
}

void NodeRedoLog::Close() {
  files_->EndJobs();
  Lock lock(mutex_);
  if (ended_) return;
  flushes_ = true;
  for (Worker& worker : workers_) worker.redo = nullptr;
  if (revocation_ != Revocation::kNone) revocation_ = Revocation::kDone;
  Unlocked(lock, [this] { Step(); });
  if (std::exchange(ended_, true)) return;
  if (appender_.marker() == Marker::kFlushed) return appender_.NoteEnd();
  control_.log().Error(
      "this node ends without its redo log: types that are not durable survive only on other "
      "nodes",
      {{"reason", trouble_}});
}

// ---- What workers call

std::optional<std::map<ShardId, RedoContents::Copy>> NodeRedoLog::Join(size_t index, Host& host,
                                                                       WorkerRedo& worker) {
  Lock lock(mutex_);
  workers_[index].host = &host;
  workers_[index].redo = &worker;
  std::optional<std::map<ShardId, RedoContents::Copy>> own;
  if (restored_) {
    own.emplace();
    for (auto next = restored_->begin(); next != restored_->end();) {
      const auto at = next++;
      if (at->first % workers_.size() == index) own->insert(restored_->extract(at));
    }
  }
  Kick(lock);  // A marker that says kFlushed is changed before the first batch comes.
  return own;
}

bool NodeRedoLog::Submit(size_t index, uint64_t round, std::string_view entries) {
  Lock lock(mutex_);
  if (!waits_ && entries_.size() > kWaitingBytesMax) {
    contents_ = Contents::kOverflowed;
    std::string(sizeof(RedoBlockHead), '\0').swap(entries_);
  }
  workers_[index].round = round;
  const bool waits = workers_[index].waits = waits_;
  if (contents_ >= Contents::kNone) return waits;
  entries_ += entries;
  watch_.saw_entries = true;
  Kick(lock);
  return waits;
}

void NodeRedoLog::OnImaged(uint64_t images) {
  Lock lock(mutex_);
  images_.done += images == images_.number;
  Kick(lock);
}

void NodeRedoLog::OnMeasured(size_t index, uint64_t state_bytes) {
  Lock lock(mutex_);
  workers_[index].state_bytes = state_bytes;
}

size_t NodeRedoLog::waiting_bytes() const {
  Lock lock(mutex_);
  return entries_.size();
}

// ---- The writing lane

// Releases the mutex before it wakes the lane, which would else wait for it at once.
void NodeRedoLog::Kick(Lock& lock) {
  if (!std::exchange(watch_.runs, true)) PostToControl([this] { tasks_.add(Watch()); });
  lane_.again = true;
  if (std::exchange(lane_.busy, true)) return;
  ++lane_.moves;
  lock.unlock();
  files_->Run(RedoFiles::Lane::kWriting, [this] { Step(); });
}

void NodeRedoLog::Step() {
  Lock lock(mutex_);
  if (ended_) return;
  ++lane_.moves;
  lane_.again = false;
  absl::Status status;
  if (revocation_ == Revocation::kDone) {
    status = UpdateMarker(lock, Marker::kNone);
    revocation_ = Revocation::kNone;
  }
  if (std::exchange(lane_.checks_room, false))
    room_bytes_ = Unlocked(lock, [this] { return files_->RoomBytes(); });
  if (room_bytes_ == 0 && contents_ < Contents::kNone && !flushes_)
    status = absl::ResourceExhaustedError("");
  if (status.ok() && contents_ < Contents::kNone) status = WriteEntries(lock);
  if (status.ok() && WantsImages()) status = BeginImages(lock);
  if (!status.ok() || contents_ == Contents::kOverflowed) Discard(lock, status);
  lane_.busy = false;
  if (lane_.again) Kick(lock);
}

absl::Status NodeRedoLog::WriteEntries(Lock& lock) {
  const auto may_mark = [this] {
    return contents_ == Contents::kWhole && revocation_ == Revocation::kNone;
  };
  // All that was acknowledged without waiting is in this block, so the marker may follow it.
  if (may_mark() && (flushes_ || watch_.calm >= watch_.calm_needed)) waits_ = true;
  const bool imaged = images_.under_way && images_.done == workers_.size();
  block_.swap(entries_);
  waiting_.clear();
  for (Worker& worker : workers_) {
    if (std::exchange(worker.waits, false)) waiting_.push_back(worker);
  }
  absl::Status status = Unlocked(lock, [&] {
    absl::Status written;
    if (block_.size() > sizeof(RedoBlockHead))
      written = appender_.Append(RedoBlockHead::Kind::kEntries, block_);
    if (written.ok()) std::ranges::for_each(waiting_, &Worker::Release);
    block_.resize(sizeof(RedoBlockHead));
    if (block_.capacity() > kKeptBlockBytesMax) block_.shrink_to_fit();
    return written.ok() && imaged ? appender_.EndImages() : written;
  });
  if (!status.ok()) return status;
  if (imaged) {
    images_.under_way = false;
    images_.file_bytes = appender_.bytes();
    if (contents_ == Contents::kPartial) contents_ = Contents::kWhole;
    RemoveOldFiles();
  }
  const Marker wanted = flushes_ ? Marker::kFlushed : Marker::kCached;
  return waits_ && may_mark() && appender_.marker() != wanted ? UpdateMarker(lock, wanted) : status;
}

absl::Status NodeRedoLog::UpdateMarker(Lock& lock, Marker marker) {
  revocable_ = false;
  const absl::Status status = Unlocked(lock, [&] { return appender_.Mark(marker); });
  revocable_ = status.ok() && marker != Marker::kFlushed;
  if (status.ok() && marker != Marker::kNone) trouble_.clear();
  return status;
}

bool NodeRedoLog::WantsImages() const {
  uint64_t state_bytes = 0;
  for (const Worker& worker : workers_) {
    if (worker.redo == nullptr) return false;
    state_bytes += worker.state_bytes;
  }
  if (contents_ == Contents::kNone)
    return watch_.calm >= kLooksUntilCalm && room_bytes_ > 2 * state_bytes + kSpareRoomBytes;
  if (contents_ != Contents::kWhole || images_.under_way) return false;
  if (room_bytes_ < state_bytes + kSpareRoomBytes) return false;  // They would cost the whole log.
  const uint64_t needed = std::max(room_bytes_ < 3 * state_bytes ? state_bytes : 2 * state_bytes,
                                   images_.file_bytes * 3 / 2);
  return images_.overdue || appender_.bytes() > needed + std::min(slack_bytes_, room_bytes_ / 4);
}

absl::Status NodeRedoLog::BeginImages(Lock& lock) {
  const absl::Status status = Unlocked(lock, [this] { return appender_.BeginImages(); });
  if (!status.ok()) return status;
  if (contents_ == Contents::kNone) contents_ = Contents::kPartial;
  images_ = {.number = images_.number + 1, .under_way = true};
  changed_ = false;
  for (const Worker& worker : workers_) {
    worker.host->PostControl(
        [redo = worker.redo, number = images_.number] { redo->BeginImages(number); });
  }
  return status;
}

// Gives up the files. The workers wait until the marker is gone.
void NodeRedoLog::Discard(Lock& lock, const absl::Status& why) {
  if (const absl::Status removed = UpdateMarker(lock, Marker::kNone); !removed.ok())
    return Fail(removed);
  contents_ = Contents::kNone;
  images_.under_way = false;
  watch_.calm = 0;
  std::string(sizeof(RedoBlockHead), '\0').swap(entries_);
  appender_.Discard();
  RemoveOldFiles();
  StopWaiting(why.ok()                         ? kHangs
              : absl::IsResourceExhausted(why) ? "its disk is full"
                                               : std::string(why.message()));
}

void NodeRedoLog::RemoveOldFiles() {
  files_->Run(RedoFiles::Lane::kRemoving,
              [this, first = appender_.first()] { appender_.RemoveBefore(first); });
}

void NodeRedoLog::Worker::Release() const {
  if (redo != nullptr) host->PostControl([redo = redo, round = round] { redo->OnWritten(round); });
}

void NodeRedoLog::StopWaiting(std::string why) {
  waits_ = false;
  trouble_ = std::move(why);
  std::ranges::for_each(workers_, &Worker::Release);
}

// Nothing more is acknowledged, because the next process may take the log for whole.
void NodeRedoLog::Fail(const absl::Status& why) {
  ended_ = waits_ = true;
  contents_ = Contents::kNone;
  PostToControl([this, why] {
    node_.Fail(absl::StrCat("the redo log can be neither written nor given up: ",
                            std::string(why.message())));
  });
}

// ---- The control loop

void NodeRedoLog::PostToControl(kj::Function<void()> work) {
  control_.PostControl([alive = std::weak_ptr(alive_), work = kj::mv(work)]() mutable {
    if (!alive.expired()) work();
  });
}

kj::Promise<void> NodeRedoLog::RenewOften() {
  return control_.timer().afterDelay(kRenewEvery).then([this] {
    if (Lock lock(mutex_); changed_) {
      images_.overdue = true;
      Kick(lock);
    }
    return RenewOften();
  });
}

kj::Promise<void> NodeRedoLog::Watch() {
  return control_.timer().afterDelay(ToKj(look_every_)).then([this]() -> kj::Promise<void> {
    const bool goes_on = Look();
    if (std::string trouble = Trouble(); trouble != said_) {
      said_ = std::move(trouble);
      said_.empty() ? control_.log().Info("the redo log is whole again")
                    : control_.log().Error(said_);
    }
    return goes_on ? Watch() : kj::READY_NOW;
  });
}

// Counts looks and not time, so that a process that stands still does not blame its disk. Returns
// false if nothing is left to watch.
bool NodeRedoLog::Look() {
  Lock lock(mutex_);
  const bool stuck = std::exchange(watch_.moves, lane_.moves) == lane_.moves && lane_.busy;
  watch_.stuck = stuck ? watch_.stuck + 1 : 0;
  watch_.calm = stuck ? 0 : std::min(watch_.calm + 1, kLooksUntilCalm);
  if (revocation_ == Revocation::kEntered) {
    revocation_ = Revocation::kSeen;
  } else if (revocation_ == Revocation::kSeen && !ended_) {
    // The removal hangs, too. But the kernel completes it before it lets go of this process, and so
    // before another process can lock the directory.
    StopWaiting(kHangs);
  } else if (waits_ && watch_.stuck >= kLooksUntilHung && std::exchange(revocable_, false)) {
    // A kill would lose this node's copies until the marker is back, so only a relapse delays that.
    const bool relapse =
        watch_.looks < std::exchange(watch_.relapse_until, watch_.looks + 2 * kLooksUntilCalm);
    watch_.calm_needed = relapse ? std::min(2 * watch_.calm_needed, kLooksUntilCalm) : 1;
    revocation_ = Revocation::kAsked;
    files_->Run(RedoFiles::Lane::kRevoking, [this] { Revoke(); });
  }
  const bool active = std::exchange(watch_.saw_entries, false) || !trouble_.empty() ||
                      revocation_ != Revocation::kNone;
  if (ended_ || (!active && !lane_.busy)) return watch_.runs = false;
  if (++watch_.looks % kLooksUntilCalm == 0) {
    for (const Worker& worker : workers_) {
      if (worker.redo != nullptr)
        worker.host->PostControl([redo = worker.redo] { redo->Measure(); });
    }
  }
  lane_.checks_room = true;
  if (!lane_.busy) Kick(lock);
  return true;
}

void NodeRedoLog::Revoke() {
  Lock lock(mutex_);
  revocation_ = Revocation::kEntered;
  const absl::Status removed = Unlocked(lock, [this] { return appender_.Revoke(); });
  revocation_ = Revocation::kDone;
  if (!removed.ok()) return Fail(removed);
  if (!ended_) StopWaiting(kHangs);
}

std::string NodeRedoLog::Trouble() const {
  Lock lock(mutex_);
  if (trouble_.empty()) return "";
  return absl::StrCat("this node goes on without its redo log (", trouble_,
                      "): its copies of types that are not durable end with its process");
}

}  // namespace troupe
