#include "row_sender.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "kj/encoding.h"
#include "troupe/actors/calls/session_call.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/json/json_document.h"
#include "troupe/membership/map/restoration.h"
#include "troupe/rpc/route.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/hashed_id.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// Rows are read ahead until there are enough actors to call, as in a file that is sorted by actor.
constexpr size_t kHeldRowsBytesMax = 64 << 20;
// An attempt is given up early, because its node may be frozen. Its call goes on meanwhile.
constexpr Backoff kRowAttemptLimit = {absl::Seconds(4), absl::Seconds(32)};
constexpr Backoff kRowRetryPause = {absl::Milliseconds(20), absl::Seconds(1)};
constexpr size_t kIdleLinesMax = 384;  // With the busy ones, they stay below 1,024 descriptors.
constexpr uint64_t kSessionChecksMax = 10;

size_t BytesOfRow(const RowToSend& row) {
  return 2 * (sizeof row + row.call.key.size()) + row.call.json.size();
}

std::string EncodedForPath(const std::string& text) {
  return kj::encodeUriComponent(kj::arrayPtr(text.data(), text.size())).cStr();
}

}  // namespace

uint64_t HistoryOfType(uint64_t type, const ClusterState& map) {
  const Restoration restoration = Restoration::Of(map);
  std::string history = absl::StrCat(map.cluster.ToString(), " ", map.generation, " ",
                                     absl::ToUnixMillis(restoration.held_at), " ",
                                     absl::ToUnixMillis(restoration.restored_until));
  const size_t role = map.RoleOfType(type);
  uint64_t losses = 0;
  for (ShardId first = map.FirstShardOf(role), i = 0; i < map.roles[role].shards; ++i)
    losses += map.shards[first + i].lineage + map.shards[first + i].settled;
  return HashedId(absl::StrCat(history, " ", losses)).lo;
}

RowSender::RowSender(Connection& connection, ImportRecord& record, uint64_t type,
                     RowSenderOptions options)
    : connection_(connection),
      client_(connection.client),
      record_(record),
      type_(type),
      options_(std::move(options)) {}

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
    answered.promise.wait(connection_.wait_scope());
    connection_.wait_scope().poll();
    if (failure_) Throw(*failure_);
  }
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
    const absl::Duration left = record_.head.Until(row.entry) - absl::Now();
    auto asking =
        Ask(ChooseNode(row.call.key, attempts.count), RequestFor(row),
            std::min(kRowAttemptLimit.Doubled(attempts.count), left + kRowAttemptLimit.min));
    const Reply reply = co_await asking;
    if (const auto state = Judge(reply, row, attempts)) {
      End(std::move(row), *state, attempts.trouble);
      co_return;
    }
    on_trouble(attempts.trouble);
    auto pause = client_.timer().afterDelay(ToKj(kRowRetryPause.Doubled(attempts.count++)));
    co_await pause;
  }
  End(std::move(row), attempts.may_have_run ? RowState::kOpen : RowState::kWaiting, "");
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
  if (attempts.count == 0) return true;
  const SharedMap& map = client_.map();
  if (map == nullptr || HistoryOfType(type_, *map) == record_.head.history)
    return attempts.may_have_run || stopped_.empty();
  Stop("the cluster has lost or restored actors during the import");
  return false;
}

// Returns the state in which the row ends, or nothing if it is to be tried again.
std::optional<RowState> RowSender::Judge(const Reply& reply, const RowToSend& row,
                                         Attempts& attempts) {
  if (reply.status == 200) return RowState::kImported;
  const JsonDocument problem(reply.body);
  const std::string_view detail = problem.root()["detail"].text();
  const std::string_view kind = problem.root()["kind"].text();
  const std::string_view code = problem.root()["code"].text();
  attempts.trouble = detail.empty() ? reply.body.substr(0, 500) : detail;
  const auto give_up = [&] {
    Stop(absl::StrCat("line ", row.line, ": ", attempts.trouble));
    return attempts.may_have_run ? RowState::kOpen : RowState::kWaiting;
  };
  switch (reply.status) {
    case 422:
      if (kind == "failed") return RowState::kRejected;  // By the method itself.
      if (code == "result-gone") return RowState::kImported;
      [[fallthrough]];
    case 400:
    case 413:
      // This attempt is refused, which says nothing about an earlier one.
      return attempts.may_have_run ? give_up() : RowState::kRejected;
    case 401:
    case 403:
    case 421:
      return give_up();
    case 409:
      attempts.may_have_run = true;
      return give_up();
    case 404:
    case 501:  // During an update, another node may have the method.
      return std::nullopt;
    case 503:
      if (code == "state-lost") {
        attempts.may_have_run = true;
        return give_up();
      }
      attempts.may_have_run |= kind != "overloaded";
      return std::nullopt;
    default:
      attempts.may_have_run |= reply.has_left;
      return std::nullopt;
  }
}

// ---- HTTP

std::string RowSender::HeadOfRequest(const char* verb, const std::string& path) const {
  return absl::StrCat(verb, " ", path, " HTTP/1.1\r\nHost: localhost\r\nTroupe-Cluster: ",
                      record_.head.cluster.ToString(),
                      options_.token.empty() ? "" : "\r\nAuthorization: Bearer ", options_.token);
}

std::string RowSender::RequestFor(const RowToSend& row) const {
  const std::string session = record_.head.session.ToString();
  const uint32_t number = row.entry.number;
  const absl::Duration left = record_.head.Until(row.entry) - absl::Now();
  // With the fingerprint in the key, a shard notices if a copy of the record has used the number.
  return absl::StrCat(
      HeadOfRequest("POST", absl::StrCat("/actors/", EncodedForPath(options_.type), "/",
                                         EncodedForPath(row.call.key), "/", options_.method)),
      "\r\nIdempotency-Key: ", session, "-", number, "-", row.entry.fingerprint,
      "\r\nTroupe-Session: ", session, " ", number, " ",
      number - std::min<uint64_t>(number - oldest_, kSessionWindow - 1), "\r\nRequest-Timeout: ",
      absl::ToInt64Seconds(std::clamp(left + absl::Seconds(1), absl::Seconds(1), kDeadlineMax)),
      "\r\nContent-Type: application/json\r\nContent-Length: ", row.call.json.size(), "\r\n\r\n",
      row.call.json);
}

// Any node passes a call on, so after a failure each is asked in turn.
std::string RowSender::ChooseNode(const std::string& key, uint64_t attempts) const {
  const SharedMap& map = client_.map();
  if (map == nullptr) return "";
  const NodeEntry* const primary = map->FindBoot(map->shards[ShardOf({type_, key}, *map)].primary);
  if (primary != nullptr && attempts % 2 == 0) return primary->name;
  for (size_t i = 0; i < map->nodes.size(); ++i) {
    const NodeEntry& node = map->nodes[(attempts / 2 + i) % map->nodes.size()];
    if (node.alive()) return node.name;
  }
  return "";
}

void RowSender::RequireSessions() {
  Reply reply;
  for (uint64_t attempts = 0; reply.status != 200; ++attempts) {
    if (attempts == kSessionChecksMax || reply.status == 401 || reply.status == 403) {
      Throw(
          Failed("an import calls the nodes by HTTP, for which their program needs the module "
                 "http, and they have not answered it: " +
                 reply.body));
    }
    if (attempts > 0)
      client_.timer()
          .afterDelay(ToKj(kRowRetryPause.Doubled(attempts)))
          .wait(connection_.wait_scope());
    reply = Ask(ChooseNode("", attempts), HeadOfRequest("GET", "/identity") + "\r\n\r\n",
                kRowAttemptLimit.min)
                .wait(connection_.wait_scope());
  }
  Require(JsonDocument(reply.body).root()["sessions"].is_true(),
          "an import needs the sessions of HTTP: upgrade the nodes, and run `troupe raise-level`");
}

kj::Promise<RowSender::Reply> RowSender::Ask(const std::string& node, std::string request,
                                             absl::Duration limit) {
  auto reply = kj::heap<Reply>();
  auto exchange = Exchange(node, std::move(request), *reply).AsPromise();
  auto asked =
      client_.timer()
          .timeoutAfter(ToKj(limit + connection_.link_time), kj::mv(exchange))
          .then([&reply = *reply] { return std::move(reply); },
                [this, node, &reply = *reply](kj::Exception&& error) {
                  idle_.erase(node);  // They have probably ended, too.
                  return Reply{0, absl::StrCat("no answer from node ", node, ": ", Words(error)),
                               reply.has_left};
                });
  return asked.attach(kj::mv(reply));
}

Task<std::unique_ptr<RowSender::Line>> RowSender::Dial(std::string node) {
  const std::optional<Route> route = client_.RouteTo(node);
  if (!route) co_await Fail(Disconnected("it has not been reached yet"));
  Network& network = client_.host().network();
  // A relay serves the request itself, as any node does.
  auto dialing = network.Dial(route ? route->address : "", kRowAttemptLimit.min);
  Dialed dialed = co_await dialing;
  if (dialed.outcome != DialOutcome::kConnected) co_await Fail(Disconnected(dialed.detail));
  auto line = std::make_unique<Line>();
  line->stream = kj::mv(dialed.stream);
  if (network.encrypts()) {
    auto encrypting = network.Encrypt(kj::mv(line->stream), Side::kDialed);
    Encrypted encrypted = co_await encrypting;
    line->stream = kj::mv(encrypted.stream);
  }
  line->input = kj::newHttpInputStream(*line->stream, headers_);
  co_return line;
}

// The request goes in one write, which kj::HttpClient would split in two.
Task<void> RowSender::Exchange(std::string node, std::string request, Reply& reply) {
  std::unique_ptr<Line> line;
  if (auto& lines = idle_[node]; !lines.empty()) {
    line = std::move(lines.back());
    lines.pop_back();
  } else {
    auto dialing = Dial(node);
    line = co_await dialing;
  }
  reply.has_left = true;
  auto writing = line->stream->write(request.data(), request.size());
  co_await writing;
  auto heading = line->input->readResponse(kj::HttpMethod::POST);
  auto response = co_await heading;
  const bool closes = response.headers.get(kj::HttpHeaderId::CONNECTION) != nullptr;
  auto reading = response.body->readAllText();
  const kj::String body = co_await reading;
  response.body = nullptr;
  reply.status = response.statusCode;
  reply.body.assign(body.begin(), body.size());
  size_t idle = 0;
  for (const auto& [name, lines] : idle_) idle += lines.size();
  if (!closes && idle + open_.size() < kIdleLinesMax + static_cast<size_t>(options_.calls))
    idle_[node].push_back(std::move(line));
}

}  // namespace troupe
