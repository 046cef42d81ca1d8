#include "troupe/fetch/web_client.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "troupe/fetch/answer_reader.h"
#include "troupe/fetch/request_head.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/cluster_clock.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/service_budget.h"
#include "troupe/runtime/socket_address.h"

namespace troupe {
namespace {

constexpr Backoff kTryAgain{absl::Milliseconds(100), absl::Seconds(30)};
constexpr absl::Duration kIdleLimit = absl::Seconds(20);
constexpr size_t kIdleMax = 64;
constexpr size_t kResolverThreadsMax = 128;  // Of one event loop. They only wait.
constexpr absl::Duration kDialLimit = absl::Seconds(5);
// If the name has further addresses, a dead one must not use up the attempt. This is long enough
// for the kernel to send its first packet a second time.
constexpr absl::Duration kDialLimitBeforeOthers = absl::Seconds(2);
constexpr size_t kFirstReadBytes = 4 << 10;
constexpr size_t kReadBytesMax = 64 << 10;

// Returns "pay.example" for "eu.api.pay.example", "pay.co.uk" for "api.pay.co.uk", and a numeric
// address as it is.
std::string DomainOf(const std::string& host) {
  if (absl::ascii_isdigit(host.back())) return host;
  const std::vector<std::string> labels =
      absl::StrSplit(absl::AsciiStrToLower(host), '.', absl::SkipEmpty());
  // Many countries have these below their own name, and give out the names below them.
  constexpr std::string_view kShared[] = {"ac",  "co", "com", "edu", "go",
                                          "gov", "ne", "net", "or",  "org"};
  const bool is_shared = labels.size() > 2 && labels.back().size() == 2 &&
                         std::ranges::count(kShared, labels.end()[-2]) > 0;
  const size_t kept = std::min<size_t>(labels.size(), is_shared ? 3 : 2);
  return absl::StrJoin(labels.end() - kept, labels.end(), ".");
}

kj::Promise<void> WriteRequest(kj::AsyncIoStream& stream, const std::string& head,
                               const std::string& body) {
  if (body.empty()) return stream.write(head.data(), head.size());
  auto pieces = kj::heapArray({kj::arrayPtr(head.data(), head.size()).asBytes(),
                               kj::arrayPtr(body.data(), body.size()).asBytes()});
  auto written = stream.write(pieces);
  return written.attach(kj::mv(pieces));
}

}  // namespace

struct WebClient::Attempt {
  enum class Stage : uint8_t { kQueued, kResolving, kConnecting, kSent };

  // Returns the error with which the request ends if this attempt, which got `cause`, is its last.
  kj::Exception LastError(const kj::Exception& cause, absl::Duration waited) const {
    const std::string origin = head.url.Origin();
    if (!is_late) {
      const std::string text = absl::StrCat(origin, ": ", Words(cause));
      return is_too_large ? Failed(text) : Disconnected(text);
    }
    const std::string late =
        absl::StrCat(origin, " did not answer within ", absl::FormatDuration(waited));
    switch (stage) {
      case Stage::kQueued:
        return Overloaded(late + ": earlier requests held all connections that it may have");
      case Stage::kResolving:
        return Overloaded(late + ": its name was not resolved in time");
      case Stage::kConnecting:
        return Overloaded(late + ": no connection was made in time");
      default:
        return Overloaded(late);
    }
  }

  const WebRequest& request;
  const RequestHead& head;
  Stage stage = Stage::kQueued;
  bool reused = false;  // It has taken an idle connection.
  bool is_late = false;
  bool is_too_large = false;  // The answer is, so a retry would not help.
};

// A connection always has a read under way, also while it is idle. If that read ends before the
// next request is sent, the service has closed the connection, or has sent bytes that nobody has
// asked for. The next request must not take these for its answer.
struct WebClient::Connection {
  Connection(std::string origin, Stream stream)
      : origin(std::move(origin)), stream(kj::mv(stream)) {
    Read();
  }
  void Read() {
    has_read = false;
    reading = stream->tryRead(buffer.data(), 1, buffer.size())
                  .then([this](size_t size) { return has_read = true, size; },
                        [this](kj::Exception&& error) {
                          has_read = true;
                          return kj::_::PropagateException()(kj::mv(error));
                        })
                  .eagerlyEvaluate(nullptr);
  }

  const std::string origin;
  Stream stream;
  std::string buffer = std::string(kFirstReadBytes, '\0');
  bool has_read = false;
  absl::Time idle_since;
  kj::Promise<size_t> reading = nullptr;
};

WebClient::WebClient(Host& host)
    : host_(host),
      connections_max_(ServiceBudget::Of(host).connections),
      connections_(connections_max_),
      resolver_threads_(std::min(kResolverThreadsMax, connections_max_)) {}
WebClient::~WebClient() noexcept(false) = default;

kj::Promise<WebAnswer> WebClient::Send(WebRequest request) {
  return SendWithRetries(std::move(request)).AsPromise();
}

// Sends the request until it is answered, or until there is no time for another attempt.
Task<WebAnswer> WebClient::SendWithRetries(WebRequest request) {
  const absl::Duration patience = request.give_up_after.value_or(request.timeout);
  const absl::Time deadline = host_.clock().Now() + patience;
  const absl::StatusOr<RequestHead> head = RequestHead::Of(request);
  if (!head.ok()) co_await Fail(Failed(std::string(head.status().message())));
  absl::Duration pause = absl::ZeroDuration();
  for (;;) {
    Attempt attempt{request, *head};
    auto tried = TryInTime(attempt, std::min(request.timeout, deadline - host_.clock().Now()));
    auto outcome = co_await Settled(tried);
    const bool failed = !outcome.ok();
    const bool again = (request.may_retry || attempt.stage == Attempt::Stage::kQueued) &&
                       (failed ? !attempt.is_too_large : SaysTryLater(outcome.value()));
    // A connection that was kept from an earlier request has failed. Most likely the service had
    // closed it and has not seen this request. So try again at once.
    if (again && failed && attempt.reused && !attempt.is_late) continue;
    pause = kTryAgain.Next(pause);
    absl::Duration wait = pause * (0.5 + 0.5 * host_.random().Unit());
    if (again && !failed) {
      const auto asked = RetryAfter(outcome.value(), ClusterClock::Of(host_).Now());
      wait = std::max(wait, asked.value_or(wait));
    }
    if (!again || host_.clock().Now() + wait >= deadline) {
      if (!failed) co_return kj::mv(outcome.value());
      auto error = attempt.LastError(outcome.error(), again ? patience : request.timeout);
      co_await Fail(kj::mv(error));
    }
    auto waited = host_.timer().afterDelay(ToKj(wait));
    co_await waited;
  }
}

kj::Promise<WebAnswer> WebClient::TryInTime(Attempt& attempt, absl::Duration limit) {
  auto late = host_.timer().afterDelay(ToKj(limit)).then([&attempt]() -> kj::Promise<WebAnswer> {
    attempt.is_late = true;
    return Overloaded("no answer");
  });
  return Try(attempt).AsPromise().exclusiveJoin(kj::mv(late));
}

// The connections are divided twice: among domains, because one partner may have a name for each of
// its customers, and then within the domain, because many partners may have names in one cloud.
Task<WebAnswer> WebClient::Try(Attempt& attempt) {
  const std::string domain = DomainOf(attempt.head.url.host);
  const auto within = connections_within_.try_emplace(domain, connections_max_ / 2).first;
  KJ_DEFER(if (!within->second.has_tickets()) connections_within_.erase(within));
  FairShare::Ticket of_origin(within->second, attempt.head.url.Origin());
  if (!of_origin.has_place()) {
    auto placed = of_origin.WaitForPlace();
    co_await placed;
  }
  FairShare::Ticket of_domain(connections_, domain);
  if (!of_domain.has_place()) {
    auto placed = of_domain.WaitForPlace();
    co_await placed;
  }
  attempt.stage = Attempt::Stage::kSent;
  auto answered = fake_ ? fake_(attempt.request) : Exchange(attempt);
  auto answer = co_await answered;
  co_return kj::mv(answer);
}

Task<WebAnswer> WebClient::Exchange(Attempt& attempt) {
  // Only a request that may be retried uses an idle connection from an earlier request. If such a
  // connection fails, nobody knows whether the service has seen the new request.
  const std::string origin = attempt.head.url.Origin();
  kj::Own<Connection> connection;
  if (attempt.request.may_retry) connection = TakeIdle(origin);
  attempt.reused = connection.get() != nullptr;
  if (!attempt.reused) {
    auto connecting = Connect(attempt);
    auto connected = co_await connecting;
    connection = kj::heap<Connection>(origin, kj::mv(connected));
  }
  attempt.stage = Attempt::Stage::kSent;

  // A service may refuse a request before it has read the body, and close the connection. So the
  // answer is read during the write, and only the read decides how the attempt ends.
  bool is_written = false;
  auto writing = WriteRequest(*connection->stream, attempt.head.text, attempt.request.body)
                     .then([&is_written] { is_written = true; })
                     .eagerlyEvaluate([](kj::Exception&&) {});
  AnswerReader reader(attempt.request);
  for (std::string& buffer = connection->buffer;; connection->Read()) {
    const size_t size = co_await connection->reading;
    const absl::Status taken = reader.Take({buffer.data(), size});
    attempt.is_too_large = absl::IsResourceExhausted(taken);
    if (!taken.ok()) co_await Fail(Disconnected(std::string(taken.message())));
    if (reader.ended()) break;
    if (size == buffer.size()) buffer.resize(std::min(2 * size, kReadBytesMax));
  }
  writing = nullptr;
  if (is_written && reader.keeps_connection()) KeepIdle(kj::mv(connection));
  co_return std::move(reader.answer());
}

Task<WebClient::Stream> WebClient::Connect(Attempt& attempt) {
  const WebUrl& url = attempt.head.url;
  attempt.stage = Attempt::Stage::kResolving;
  auto resolving = LookUp(url);
  const Addresses addresses = co_await resolving;
  attempt.stage = Attempt::Stage::kConnecting;
  std::string trouble = "the name cannot be resolved";
  for (const std::string& address : addresses) {
    auto dialing = host_.network().Dial(
        address, &address == &addresses.back() ? kDialLimit : kDialLimitBeforeOthers);
    auto dialed = co_await dialing;
    if (dialed.outcome != DialOutcome::kConnected) {
      trouble = dialed.detail;
      continue;
    }
    if (!url.encrypted) co_return kj::mv(dialed.stream);
    auto encrypting = host_.network().EncryptToService(kj::mv(dialed.stream), url.host);
    auto encrypted = co_await encrypting;
    co_return kj::mv(encrypted);
  }
  co_await Fail(Disconnected(trouble));
  KJ_UNREACHABLE;
}

Task<WebClient::Addresses> WebClient::LookUp(const WebUrl& url) {
  const std::string name = absl::StrCat(url.host, ":", url.port);
  // Neither a host named "unix" nor one named "dns" may be taken for that prefix.
  if (url.host != "unix" && SocketAddress::Parse(name).ok()) co_return Addresses(1, name);
  kj::Own<FairShare::Ticket> ticket;
  if (!lookups_.contains(name)) {
    ticket = kj::heap<FairShare::Ticket>(resolver_threads_, DomainOf(url.host));
    auto placed = ticket->WaitForPlace();
    co_await placed;
  }
  if (!lookups_.contains(name)) {
    // The system's resolver cannot be stopped. So the look-up keeps the ticket until it ends, even
    // if no request waits for it any more.
    auto& lookup =
        lookups_.emplace(name, host_.network().Resolve("dns:" + name).fork()).first->second;
    auto ended = lookup.addBranch().then([this, name](Addresses&&) { lookups_.erase(name); });
    tasks_.add(ended.attach(kj::mv(ticket)));
  }
  ticket = nullptr;
  auto resolving = lookups_.at(name).addBranch();
  auto addresses = co_await resolving;
  co_return kj::mv(addresses);
}

// Takes the newest connection, which the service is least likely to have closed.
kj::Own<WebClient::Connection> WebClient::TakeIdle(const std::string& origin) {
  const absl::Time oldest = host_.clock().Now() - kIdleLimit;
  std::erase_if(idle_,
                [&](const auto& idle) { return idle->has_read || idle->idle_since < oldest; });
  for (auto at = idle_.end(); at != idle_.begin();) {
    if ((*--at)->origin != origin) continue;
    kj::Own<Connection> connection = kj::mv(*at);
    idle_.erase(at);
    return connection;
  }
  return {};
}

void WebClient::KeepIdle(kj::Own<Connection> connection) {
  connection->idle_since = host_.clock().Now();
  connection->buffer = std::string(kFirstReadBytes, '\0');
  connection->Read();
  idle_.push_back(kj::mv(connection));
  if (idle_.size() > std::min(kIdleMax, connections_max_ / 8)) idle_.pop_front();
}

// Network::Resolve() never rejects, so this is a bug.
void WebClient::taskFailed(kj::Exception&& error) {
  host_.log().Error("the look-up of a service's name has failed", {{"error", Words(error)}});
}

}  // namespace troupe
