#include "row_sender.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/session_call.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/membership/map/index_memo.h"
#include "troupe/membership/map/restoration.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/hashed_id.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// Rows are read ahead until there are enough actors to call, as in a file that is sorted by actor.
constexpr size_t kHeldRowsBytesMax = 64 << 20;
constexpr Backoff kRowRetryPause = {absl::Milliseconds(20), absl::Seconds(1)};
constexpr absl::Duration kRowSilenceShown = absl::Seconds(2);
static_assert(kRowCallsMax < kSessionWindow);

size_t BytesOfRow(const RowToSend& row) {
  return 2 * (sizeof row + row.call.key.size()) + row.call.json.size();
}

}  // namespace

uint64_t HistoryOfType(uint64_t type, const ClusterState& map) {
  const Restoration restoration = Restoration::Of(map);
  const std::string history = absl::StrCat(
      map.cluster.ToString(), " ", map.generation, " ", absl::ToUnixMillis(restoration.held_at),
      " ", absl::ToUnixMillis(restoration.restored_until), " ", LossesOfType(type, map));
  return HashedId(history).lo;
}

RowSender::RowSender(Connection& connection, JsonCalls& json, const TypeSchema& type,
                     ImportRecord& record, RowSenderOptions options)
    : connection_(connection),
      client_(connection.client),
      json_(json),
      record_(record),
      type_(type.id()),
      method_(*type.Find(options.method)),
      options_(std::move(options)),
      credentials_(CallMetadata().With(kAuthorization, options_.token)) {
  Require(client_.map() != nullptr && client_.map()->format_level >= kLevelOfSessions,
          "an import needs format level 2: upgrade the nodes, and run `troupe raise-level`");
}

RowSender::~RowSender() noexcept(false) = default;

void RowSender::Stop(const std::string& why) {
  if (stopped_.empty()) stopped_ = why;
}

// ---- Choosing rows

void RowSender::Resume(std::vector<RowToSend> open) {
  for (const RowToSend& row : open) {
    open_.insert(row.entry.number);
    held_bytes_ += BytesOfRow(row);
    record_.head.next_call = std::max(record_.head.next_call, row.entry.number + 1);
  }
  if (!open_.empty()) oldest_ = *open_.begin();
  for (RowToSend& row : open) calls_.add(Carry(std::move(row), {true, 0, ""}).AsPromise());
  Run([] { return std::nullopt; });
}

void RowSender::Send(const NextRow& next) {
  Run([&]() -> std::optional<RowToSend> {
    try {
      return next();
    } catch (const kj::Exception& error) {
      Stop(Words(error));
      return std::nullopt;
    }
  });
}

// Each round begins as many rows as it may, with one flush for all of them.
void RowSender::Run(const NextRow& next) {
  ImportHead& head = record_.head;
  while (true) {
    std::vector<RowToSend> begun;
    const auto until = static_cast<uint32_t>(absl::ToInt64Seconds(
        absl::Ceil(absl::Now() + options_.timeout - head.begun(), absl::Seconds(1))));
    while (stopped_.empty() && std::ssize(open_) < options_.calls &&
           (open_.empty() || head.next_call - *open_.begin() < kSessionWindow)) {
      std::optional<RowToSend> row = NextReady(next);
      if (!row) break;
      row->entry.Become(RowState::kOpen);
      row->entry.number = *open_.insert(open_.end(), head.next_call++);
      row->entry.until = until & 0x1fffffffU;
      record_.Put(row->index, row->entry);
      begun.push_back(*std::move(row));
    }
    if (open_.empty()) return record_.Sync();
    if (begun.empty()) {
      record_.Write();
    } else {
      record_.Sync();
      oldest_ = *open_.begin();
    }
    auto answered = kj::newPromiseAndFulfiller<void>();
    wake_ = kj::mv(answered.fulfiller);
    for (RowToSend& row : begun) calls_.add(Carry(std::move(row), {}).AsPromise());
    AwaitAnswers(kj::mv(answered.promise));
    if (failure_) Throw(*failure_);
  }
}

void RowSender::AwaitAnswers(kj::Promise<void> answered) {
  auto forked = answered.then([] { return true; }).fork();
  const auto silence = [this] {
    return client_.timer().afterDelay(ToKj(kRowSilenceShown)).then([] { return false; });
  };
  while (!forked.addBranch().exclusiveJoin(silence()).wait(connection_.wait_scope()))
    on_trouble("the cluster does not answer: see `troupe status`");
  connection_.wait_scope().poll();
}

void RowSender::taskFailed(kj::Exception&& error) {
  failure_.emplace(kj::mv(error));
  if (wake_.get() != nullptr) wake_->fulfill();
}

// An actor gets its next row only after the last has ended. A later row would otherwise overtake
// one that is refused, and the calls of a session have no order anyway.
std::optional<RowToSend> RowSender::NextReady(const NextRow& next) {
  while (ready_.empty()) {
    std::optional<RowToSend> row = held_bytes_ < kHeldRowsBytesMax ? next() : std::nullopt;
    if (!row) return std::nullopt;
    held_bytes_ += BytesOfRow(*row);
    if (options_.is_unordered) return row;
    const auto [actor, is_free] = behind_.try_emplace(row->call.key);
    if (is_free) return row;
    actor->second.push_back(*std::move(row));
  }
  RowToSend row = std::move(ready_.front());
  ready_.pop_front();
  return row;
}

void RowSender::End(RowToSend row, RowState state, const std::string& reason) {
  open_.erase(row.entry.number);
  held_bytes_ -= BytesOfRow(row);
  if (const auto actor = behind_.find(row.call.key); actor != behind_.end()) {
    if (actor->second.empty()) {
      behind_.erase(actor);
    } else {
      ready_.push_back(std::move(actor->second.front()));
      actor->second.pop_front();
    }
  }
  row.entry.Become(state);
  if (state == RowState::kRejected) row.entry.number = record_.AddReason(reason);
  record_.Put(row.index, row.entry);
  if (state == RowState::kImported || state == RowState::kRejected) on_answer(state);
  if (state == RowState::kOpen) unknown_.push_back(std::move(row));
  if (wake_.get() != nullptr) wake_->fulfill();
}

// ---- One row

Task<void> RowSender::Carry(RowToSend row, Attempts attempts) {
  while (MayTry(row, attempts)) {
    auto calling = Call(row);
    const auto outcome = co_await Settled(calling);
    if (const auto state =
            outcome.ok() ? RowState::kImported : Judge(outcome.error(), row, attempts)) {
      End(std::move(row), *state, attempts.trouble);
      co_return;
    }
    on_trouble(attempts.trouble);
    auto pause = client_.timer().afterDelay(ToKj(kRowRetryPause.Doubled(attempts.count++)));
    co_await pause;
  }
  End(std::move(row), attempts.may_have_run ? RowState::kOpen : RowState::kWaiting, "");
}

// The client itself sends the call again after a failover, until its deadline.
kj::Promise<Payload> RowSender::Call(const RowToSend& row) {
  const ImportHead& head = record_.head;
  const uint64_t number = row.entry.number;
  const absl::Duration left = head.Until(row.entry) - absl::Now();
  // With the fingerprint in the id, a shard notices if a copy of the record has used the number.
  SendOptions options{
      .deadline = std::clamp(left, absl::Seconds(1), kDeadlineMax),
      .id = Id128{head.session.hi + number, row.entry.fingerprint},
      .metadata = credentials_,
      .session = SessionCall{head.session.lo, number,
                             number - std::min(number - oldest_, kSessionWindow - 1)}};
  return json_.Send(method_, {type_, UserKey(row.call.key)}, json_.ParamsOf(method_, row.call.json),
                    std::move(options));
}

// A shard keeps an answer for a minute beyond the deadline of its call, and no longer if it loses
// its data. The time is that of the wall clock, which goes on while the machine sleeps.
bool RowSender::MayTry(const RowToSend& row, const Attempts& attempts) {
  const absl::Duration left = record_.head.Until(row.entry) - absl::Now();
  if (left <= absl::ZeroDuration() || left > kDeadlineMax + absl::Seconds(1)) {
    if (attempts.count > 0 || !attempts.may_have_run)
      Stop(absl::StrCat("line ", row.line, " has not succeeded in time: ", attempts.trouble));
    return false;
  }
  return HasSameHistory() && (attempts.count == 0 || attempts.may_have_run || stopped_.empty());
}

bool RowSender::HasSameHistory() {
  const SharedMap& map = client_.map();
  if (map != nullptr && (map == checked_ || HistoryOfType(type_, *map) == record_.head.history)) {
    checked_ = map;
    return true;
  }
  Stop("the cluster has lost or restored actors during the import");
  return false;
}

// Returns the state in which the row ends, or nothing if it is to be tried again.
std::optional<RowState> RowSender::Judge(const kj::Exception& error, const RowToSend& row,
                                         Attempts& attempts) {
  attempts.trouble = Words(error);
  const auto give_up = [&] {
    Stop(absl::StrCat("line ", row.line, ": ", attempts.trouble));
    return attempts.may_have_run ? RowState::kOpen : RowState::kWaiting;
  };
  const bool has_failed = error.getType() == kj::Exception::Type::FAILED;
  if (has_failed && IsFromCallee(error)) return RowState::kRejected;
  const ErrorCode code = ErrorCodeOf(error);
  if (code == ErrorCode::kResultGone) return RowState::kImported;
  if (code == ErrorCode::kNotAllowed || code == ErrorCode::kNeedsToken) return give_up();
  if (code == ErrorCode::kStateLost || code == ErrorCode::kRetryMismatch || !HasSameHistory()) {
    attempts.may_have_run = true;
    return give_up();
  }
  // This attempt is refused, which says nothing about an earlier one.
  if (has_failed) return attempts.may_have_run ? give_up() : RowState::kRejected;
  // Overload passes, and during an update another program may get the method.
  const bool is_late = absl::Now() + absl::Seconds(1) > record_.head.Until(row.entry);
  attempts.may_have_run |= is_late || error.getType() == kj::Exception::Type::DISCONNECTED;
  return std::nullopt;
}

}  // namespace troupe
