#include "troupe/fetch/web_client.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "kj/compat/url.h"
#include "kj/exception.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr Backoff kTryAgain{absl::Milliseconds(100), absl::Seconds(30)};
constexpr absl::Duration kIdleLimit = absl::Seconds(20);
constexpr size_t kIdleMax = 64;
constexpr size_t kOpenMax = 4096;
constexpr size_t kAnswerBytesMax = 8 << 20;

// Returns true if WebClient itself has rejected the request or the answer, for example because the
// answer is too large. Returns false if the connection has failed.
bool IsOwn(const kj::Exception& error) {
  return error.getType() == kj::Exception::Type::FAILED && !IsFromCallee(error);
}

}  // namespace

std::string_view FindHeader(const WebHeaders& headers, std::string_view name) {
  for (const auto& [key, value] : headers) {
    if (absl::EqualsIgnoreCase(key, std::string(name))) return value;
  }
  return {};
}

std::string WithoutSecrets(std::string_view url) {
  url = url.substr(0, url.find_first_of("?#"));
  const size_t scheme_end = url.find("://");
  if (scheme_end == url.npos) return std::string(url);
  const size_t host = scheme_end + 3;
  const size_t at = url.substr(0, url.find('/', host)).rfind('@');
  return std::string(url.substr(0, host)).append(url.substr(at == url.npos ? host : at + 1));
}

// Where a request goes.
struct WebClient::Place {
  std::string url;           // For error messages.
  std::string host;          // For the header Host.
  std::string address = {};  // host:port
  std::string name = {};     // The name that the service's certificate must have.
  std::string path = {};     // With the query.
  bool encrypted = false;

  static Place Of(const std::string& url) {
    KJ_IF_MAYBE (parsed, kj::Url::tryParse(url.c_str())) {
      const std::string scheme = parsed->scheme.cStr();
      if ((scheme == "http" || scheme == "https") && parsed->host.size() > 0) {
        Place out{.url = url, .host = parsed->host.cStr(), .encrypted = scheme == "https"};
        const size_t colon = out.host.find(':', out.host.rfind(']') + 1);
        const bool has_port = colon != out.host.npos;
        out.name = out.host.substr(0, colon);
        out.address = has_port ? out.host : absl::StrCat(out.host, out.encrypted ? ":443" : ":80");
        out.path = parsed->toString(kj::Url::HTTP_REQUEST).cStr();
        return out;
      }
    }
    Throw(TroupeError(
        kj::Exception::Type::FAILED,
        absl::StrCat("expected a URL such as https://pay.example/charges, got \"", url, "\"")));
    KJ_UNREACHABLE;
  }
};

struct WebClient::Connection {
  std::string address;
  bool encrypted = false;
  absl::Time idle_since;
  kj::Own<kj::AsyncIoStream> stream;
  kj::Own<kj::HttpClient> client;  // Destroyed before the stream.
};

WebClient::WebClient(Host& host) : host_(host) {}
WebClient::~WebClient() noexcept(false) = default;

kj::Promise<WebAnswer> WebClient::Send(WebRequest request) {
  return SendWithRetries(std::move(request)).AsPromise();
}

// Sends the request until it is answered, or until there is no time for another attempt.
Task<WebAnswer> WebClient::SendWithRetries(WebRequest request) {
  const absl::Time deadline = host_.clock().Now() + request.give_up_after.value_or(request.timeout);
  const Place place = Place::Of(request.url);
  absl::Duration pause = absl::ZeroDuration();
  for (;;) {
    Attempt attempt{.limit = std::min(request.timeout, deadline - host_.clock().Now())};
    auto tried = TryInTime(place, request, attempt);
    auto outcome = co_await Settled(tried);
    const bool failed = !outcome.ok();
    const bool malformed = failed && IsOwn(outcome.error());
    const bool again = (request.may_retry || !attempt.has_begun) && !malformed &&
                       (failed || SaysTryLater(outcome.value()));
    // A connection that was kept from an earlier request has failed. Most likely the service had
    // closed it and has not seen this request. So try again at once.
    if (failed && attempt.reused && !attempt.is_late && !malformed) continue;
    pause = kTryAgain.Next(pause);
    absl::Duration wait = pause * (0.5 + 0.5 * host_.random().Unit());
    uint32_t seconds = 0;
    if (!failed) {
      const std::string after(FindHeader(outcome.value().headers, "Retry-After"));
      if (absl::SimpleAtoi(after, &seconds)) wait = std::max(wait, absl::Seconds(seconds));
    }
    if (!again || host_.clock().Now() + wait >= deadline) {
      if (!failed) co_return kj::mv(outcome.value());
      using enum kj::Exception::Type;
      const std::string url = WithoutSecrets(request.url);
      if (attempt.is_late) {
        const absl::Duration limit =
            again ? request.give_up_after.value_or(request.timeout) : request.timeout;
        co_await Fail(TroupeError(
            OVERLOADED, absl::StrCat(url, " did not answer within ", absl::FormatDuration(limit))));
      }
      const auto type = malformed ? FAILED : attempt.has_begun ? DISCONNECTED : OVERLOADED;
      co_await Fail(TroupeError(type, absl::StrCat(url, ": ", Words(outcome.error()))));
    }
    auto waited = host_.timer().afterDelay(ToKj(wait));
    co_await waited;
  }
}

kj::Promise<WebAnswer> WebClient::TryInTime(const Place& place, const WebRequest& request,
                                            Attempt& attempt) {
  using enum kj::Exception::Type;
  if (open_ >= kOpenMax)
    return TroupeError(OVERLOADED,
                       absl::StrCat(kOpenMax, " requests to other services are under way"));
  ++open_;
  attempt.has_begun = true;
  auto counted = kj::defer([this] { --open_; });
  auto late =
      host_.timer().afterDelay(ToKj(attempt.limit)).then([&attempt]() -> kj::Promise<WebAnswer> {
        attempt.is_late = true;
        return TroupeError(OVERLOADED, "no answer");
      });
  auto tried = fake_ ? fake_(request) : Try(place, request, attempt.reused);
  return kj::mv(tried).AsPromise().exclusiveJoin(kj::mv(late)).attach(kj::mv(counted));
}

kj::Own<WebClient::Connection> WebClient::TakeIdle(const Place& place) {
  const absl::Time oldest = host_.clock().Now() - kIdleLimit;
  std::erase_if(idle_, [&](const auto& one) { return one->idle_since < oldest; });
  const auto at = std::ranges::find_if(idle_, [&](const auto& one) {
    return one->address == place.address && one->encrypted == place.encrypted;
  });
  if (at == idle_.end()) return {};
  auto out = kj::mv(*at);
  idle_.erase(at);
  return out;
}

Task<kj::Own<WebClient::Connection>> WebClient::Connect(const Place& place) {
  auto resolving = host_.network().Resolve(place.address);
  const auto addresses = co_await resolving;
  std::string trouble = "the name cannot be resolved";
  for (const auto& address : addresses) {
    auto dialing = host_.network().Dial(address, absl::Seconds(5));
    auto dialed = co_await dialing;
    if (dialed.outcome != DialOutcome::kConnected) {
      trouble = dialed.detail;
      continue;
    }
    auto out = kj::heap<Connection>();
    out->address = place.address;
    out->encrypted = place.encrypted;
    out->stream = kj::mv(dialed.stream);
    if (place.encrypted) {
      auto encrypting = host_.network().EncryptToService(kj::mv(out->stream), place.name);
      auto encrypted = co_await encrypting;  // g++ 14 cannot compile `out->stream = co_await ...`.
      out->stream = kj::mv(encrypted);
    }
    out->client = kj::newHttpClient(table_, *out->stream);
    co_return kj::mv(out);
  }
  co_await Fail(TroupeError(kj::Exception::Type::DISCONNECTED, trouble));
  KJ_UNREACHABLE;
}

Task<WebAnswer> WebClient::Try(const Place& place, const WebRequest& request, bool& reused) {
  // Only a request that may be retried uses an idle connection from an earlier request. If such a
  // connection fails, nobody knows whether the service has seen the new request.
  kj::Own<Connection> connection;
  if (request.may_retry) connection = TakeIdle(place);
  reused = connection.get() != nullptr;
  if (!reused) {
    auto connecting = Connect(place);
    auto connected = co_await connecting;
    connection = kj::mv(connected);
  }
  const std::string name = MethodOf(request);
  kj::HttpMethod method = kj::HttpMethod::GET;
  KJ_IF_MAYBE (known, kj::tryParseHttpMethod(name.c_str())) {
    method = *known;
  } else {
    co_await Fail(TroupeError(kj::Exception::Type::FAILED,
                              absl::StrCat("there is no HTTP method \"", name, "\"")));
  }
  kj::HttpHeaders headers(table_);
  headers.set(kj::HttpHeaderId::HOST, kj::heapString(place.host.c_str()));
  const bool has_body = !request.body.empty() || method == kj::HttpMethod::POST;
  if (has_body) {
    headers.set(kj::HttpHeaderId::CONTENT_TYPE, kj::heapString(request.content_type.c_str()));
  }
  for (const auto& [key, value] : request.headers) {
    headers.add(kj::heapString(key.c_str()), kj::heapString(value.c_str()));
  }
  kj::Maybe<uint64_t> size;
  if (has_body) size = request.body.size();
  auto sent = connection->client->request(method, place.path.c_str(), headers, size);
  if (!request.body.empty()) {
    auto written = sent.body->write(request.body.data(), request.body.size());
    co_await written;
  }
  sent.body = nullptr;
  auto response = co_await sent.response;
  WebAnswer answer;
  answer.status = response.statusCode;
  response.headers->forEach([&](kj::StringPtr key, kj::StringPtr value) {
    answer.headers.emplace_back(key.cStr(), value.cStr());
  });
  auto reading = response.body->readAllBytes(kAnswerBytesMax);
  auto read = co_await Settled(reading);
  if (!read.ok() && read.error().getType() == kj::Exception::Type::FAILED) {
    co_await Fail(
        TroupeError(kj::Exception::Type::FAILED,
                    absl::StrCat("the answer has more than ", kAnswerBytesMax, " bytes")));
  } else if (!read.ok()) {
    co_await Fail(kj::mv(read.error()));
  }
  const auto& body = read.value();
  answer.body.assign(reinterpret_cast<const char*>(body.begin()), body.size());
  response.body = nullptr;
  const bool closes =
      absl::EqualsIgnoreCase(std::string(FindHeader(answer.headers, "Connection")), "close");
  if (!closes && idle_.size() < kIdleMax) {
    connection->idle_since = host_.clock().Now();
    idle_.push_back(kj::mv(connection));
  }
  co_return kj::mv(answer);
}

}  // namespace troupe
