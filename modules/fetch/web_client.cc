#include "troupe/fetch/web_client.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "troupe/fetch/curl_loop.h"
#include "troupe/fetch/curl_transfer.h"
#include "troupe/fetch/partner_gate.h"
#include "troupe/fetch/request_head.h"
#include "troupe/runtime/cluster_clock.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/service_budget.h"

namespace troupe {
namespace {

using Trouble = WebAttempt::Trouble;

constexpr size_t kIdleMax = 64;
// As long as a client can wait. A service that answers 409 for longer probably means a conflict.
constexpr absl::Duration kStillWorkingMax = absl::Minutes(5);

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

// Returns how an attempt ends that a restored cluster must not make.
std::optional<WebAttempt> RefusalOfCopy(const ServiceBudget& budget, const WebUrl& url) {
  if (!budget.copy) return std::nullopt;
  if (budget.copy->is_held) {
    return WebAttempt{std::nullopt, 0, Trouble::kBroken,
                      url.Origin() + ": a restored cluster sends nothing until `troupe release`"};
  }
  const std::string host = absl::AsciiStrToLower(url.host);
  for (const std::string& allowed : budget.copy->hosts) {
    if (allowed == host || allowed == absl::StrCat(host, ":", url.port)) return std::nullopt;
  }
  return WebAttempt{std::nullopt, 0, Trouble::kHopeless,
                    url.Origin() + ": this cluster is a copy, and may not reach that host"};
}

// Returns what the caller gets when `last` is not tried again. The status 409 or 429 would let it
// believe that nothing has happened.
WebAnswer GiveUp(WebAttempt last, const AttemptVerdict& verdict, const WebRequest& request) {
  if (!last.answer) Throw(ErrorOfAttempt(last));
  const unsigned status = last.answer->status;
  if (verdict.retry && verdict.effect == OutsideEffect::kUnknown && HasEffect(request) &&
      (status == 409 || status == 429)) {
    Throw(Overloaded(absl::StrCat(WithoutSecrets(request.url), " still answers ", status,
                                  ", so the outcome of an earlier attempt is unknown")));
  }
  return *std::move(last.answer);
}

}  // namespace

kj::Exception ErrorOfAttempt(const WebAttempt& attempt) {
  if (attempt.trouble == Trouble::kHopeless) return Failed(attempt.error);
  return attempt.trouble == Trouble::kLate ? Overloaded(attempt.error)
                                           : Disconnected(attempt.error);
}

class WebClient::Place final : public WebPlace {
 public:
  Place(WebClient& client, std::string domain)
      : domain(std::move(domain)), client_(client), partners_(client.partners_) {}
  ~Place() noexcept(false) override {
    of_domain.reset();
    of_origin.reset();
    const auto within = client_.connections_within_.find(domain);
    if (within != client_.connections_within_.end() && !within->second.has_tickets())
      client_.connections_within_.erase(within);
    of_partner.reset();
  }

  const std::string domain;
  std::optional<PartnerGate::Ticket> of_partner;
  std::optional<FairShare::Ticket> of_origin;
  std::optional<FairShare::Ticket> of_domain;

 private:
  WebClient& client_;
  const std::shared_ptr<PartnerGates> partners_;
};

WebClient::WebClient(Host& host)
    : host_(host),
      connections_max_(ServiceBudget::Of(host).connections),
      connections_(connections_max_) {}
WebClient::~WebClient() noexcept(false) = default;

PartnerGate* WebClient::FindGate(const std::string& origin) const {
  if (partners_ == nullptr) return nullptr;
  const auto found = partners_->find(origin);
  return found == partners_->end() ? nullptr : &found->second;
}

bool WebClient::IsOfOriginal(absl::Time recorded) const {
  const auto& copy = ServiceBudget::Of(host_).copy;
  return copy && !copy->is_held && recorded < copy->since;
}

// ---- Retries

kj::Promise<WebAnswer> WebClient::Send(WebRequest request, WebSending sending) {
  return SendWithRetries(std::move(request), sending).AsPromise();
}

Task<WebAnswer> WebClient::SendWithRetries(WebRequest request, WebSending sending) {
  RetryPolicy& policy = sending.policy;
  EarlierAttempts& earlier = sending.earlier;
  const ClusterClock& clock = ClusterClock::Of(host_);
  const std::string origin = WithoutSecrets(request.url);
  if (request.give_up_after) {
    policy.give_up_after = *request.give_up_after;
    request.timeout = std::min(request.timeout, policy.give_up_after);
  }
  if (IsOfOriginal(earlier.first)) Throw(Failed(absl::StrCat(origin, ": ", kNotSentByCopy)));
  if (!request.may_retry) {
    if (earlier.may_have_left) Throw(Failed(absl::StrCat(origin, ": ", kNotSentAgain)));
    policy.attempts_max = 1;
  }
  const absl::Duration patience =
      request.give_up_after.value_or(sending.patience.value_or(request.timeout));
  kj::Own<WebPlace> place;
  auto first_place = TakePlace(request.url, host_.clock().Now() + patience, place);
  co_await first_place;
  if (place.get() == nullptr) {
    Throw(Overloaded(absl::StrCat(origin, " was not asked within ", absl::FormatDuration(patience),
                                  ": earlier requests held all connections that it may have")));
  }
  if (clock.Now() >= EndOfAttempts(policy, earlier))
    Throw(Failed(absl::StrCat(origin, ": ", kTooLateToSend)));
  earlier.first = std::min(earlier.first, clock.Now());
  const absl::Time began = host_.clock().Now();

  for (;;) {
    auto attempting = Attempt(request);
    WebAttempt attempt = co_await attempting;
    place = nullptr;
    const absl::Time now = clock.Now();
    const AttemptVerdict verdict = JudgeAttempt(attempt, earlier, now);
    // If this 409 is no conflict, it ends soon.
    const std::optional<Retry> retry =
        sending.may_be_repeated ? JudgeAttempt(attempt, {.may_have_left = true}, now).retry
                                : verdict.retry;
    ++earlier.failures;
    earlier.may_have_left = verdict.effect == OutsideEffect::kUnknown && HasEffect(request);
    const std::optional<absl::Time> next =
        retry ? NextAttempt(policy, earlier, *retry, now, host_.random().Unit()) : std::nullopt;
    const bool is_working = verdict.retry && verdict.retry->still_working;
    const absl::Time end = began + (is_working ? std::max(patience, kStillWorkingMax) : patience);
    if (next && *next < EndOfAttempts(policy, earlier) &&
        host_.clock().Now() + (*next - now) < end) {
      auto paused = host_.timer().afterDelay(ToKj(*next - now));
      co_await paused;
      auto next_place = TakePlace(request.url, end, place);
      co_await next_place;
    }
    if (place.get() == nullptr || clock.Now() >= EndOfAttempts(policy, earlier))
      co_return GiveUp(std::move(attempt), verdict, request);
  }
}

// ---- Places

// Leaves `place` null if there is none by then.
kj::Promise<void> WebClient::TakePlace(std::string url, absl::Time end, kj::Own<WebPlace>& place) {
  Task<kj::Own<WebPlace>> placed = WaitForPlace(std::move(url));
  if (kj::Own<WebPlace>* const at_once = placed.Returned()) {
    place = kj::mv(*at_once);
    return ReadyNow();
  }
  return kj::mv(placed)
      .AsPromise()
      .then([&place](kj::Own<WebPlace>&& got) { place = kj::mv(got); })
      .exclusiveJoin(host_.timer().afterDelay(ToKj(end - host_.clock().Now())));
}

// The connections are divided twice: among domains, because one partner may have a name for each of
// its customers, and then within the domain, because many partners may have names in one cloud. The
// time that a partner's rate allows comes last, so that no other wait can bunch requests together.
Task<kj::Own<WebPlace>> WebClient::WaitForPlace(std::string url) {
  const absl::StatusOr<WebUrl> parsed = WebUrl::Parse(url);
  if (!parsed.ok()) co_return kj::heap<WebPlace>();  // Its attempt will say what is wrong.
  auto place = kj::heap<Place>(*this, DomainOf(parsed->host));
  PartnerGate* const gate = FindGate(parsed->Origin());
  if (gate != nullptr && place->of_partner.emplace(*gate, host_).wait) {
    auto placed = kj::mv(*place->of_partner->wait);
    co_await placed;
  }
  FairShare& within =
      connections_within_.try_emplace(place->domain, connections_max_ / 2).first->second;
  if (!place->of_origin.emplace(within, parsed->Origin()).has_place()) {
    auto placed = place->of_origin->WaitForPlace();
    co_await placed;
  }
  if (!place->of_domain.emplace(connections_, place->domain).has_place()) {
    auto placed = place->of_domain->WaitForPlace();
    co_await placed;
  }
  const absl::Time now = host_.clock().Now();
  if (const absl::Time due = gate == nullptr ? now : gate->TakeTime(now); due > now) {
    auto paced = host_.timer().afterDelay(ToKj(due - now));
    co_await paced;
  }
  co_return kj::mv(place);
}

// ---- Attempts

Task<WebAttempt> WebClient::Attempt(WebRequest request) {
  const absl::StatusOr<RequestHead> head = RequestHead::Of(request);
  if (!head.ok())
    co_return WebAttempt{std::nullopt, 0, Trouble::kHopeless, std::string(head.status().message())};
  if (auto refusal = RefusalOfCopy(ServiceBudget::Of(host_), head->url))
    co_return *std::move(refusal);
  auto asked = fake_ ? AskFake(request) : AskService(request, *head);
  WebAttempt attempt = co_await asked;
  if (attempt.answer) co_return attempt;
  const std::string late = attempt.trouble == Trouble::kLate
                               ? " did not answer within " + absl::FormatDuration(request.timeout)
                               : "";
  attempt.error =
      absl::StrCat(head->url.Origin(), late, attempt.error.empty() ? "" : ": ", attempt.error);
  co_return attempt;
}

kj::Promise<WebAttempt> WebClient::AskFake(const WebRequest& request) {
  auto late = host_.timer().afterDelay(ToKj(request.timeout)).then([] {
    return WebAttempt{std::nullopt, 1, Trouble::kLate};
  });
  return kj::evalNow([&] { return fake_(request).AsPromise(); })
      .then(
          [](WebAnswer&& answer) {
            return WebAttempt{std::move(answer), 1};
          },
          [](kj::Exception&& error) {
            return WebAttempt{std::nullopt, 1, Trouble::kBroken, Words(error)};
          })
      .exclusiveJoin(kj::mv(late));
}

kj::Promise<WebAttempt> WebClient::AskService(const WebRequest& request, const RequestHead& head) {
  if (!host_.network().has_sockets()) {
    return WebAttempt{std::nullopt, 0, Trouble::kBroken,
                      "a simulation reaches no web service: call FakeWeb() in the test"};
  }
  if (curl_.get() == nullptr)
    curl_ = kj::heap<CurlLoop>(host_, std::min(kIdleMax, connections_max_ / 8));
  const PartnerGate* const gate = FindGate(head.url.Origin());
  auto transfer = kj::heap<CurlTransfer>(request, head, gate ? &gate->partner() : nullptr);
  auto ended = curl_->Run(transfer->easy()).then([&transfer = *transfer](CURLcode code) {
    return transfer.Ended(code);
  });
  auto late = host_.timer().afterDelay(ToKj(request.timeout)).then([&transfer = *transfer] {
    return transfer.TimedOut();
  });
  return ended.exclusiveJoin(kj::mv(late)).attach(kj::mv(transfer));
}

}  // namespace troupe
