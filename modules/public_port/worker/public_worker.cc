#include "troupe/public_port/worker/public_worker.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/caller_address.h"
#include "troupe/actors/calls/router.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// Sends the calls of the public port into the cluster, while their share of the memory lasts.
class PublicOrigin final : public CallOrigin {
 public:
  explicit PublicOrigin(PublicWorker& worker)
      : worker_(worker), caller_(worker.parts.router, Router::Caller::Of::kMany) {}
  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const SendOptions& options) override {
    if (auto why = worker_.WhyNoMemoryFor(params.size_bytes())) return *std::move(why);
    if (PublicOwnerOf(options.metadata).empty())
      return caller_.Call({target, interface_id, method_id}, std::move(params), options);
    // The calls of one Caller to an actor keep their order. If users shared a Caller, they would
    // wait behind each other's backlog.
    auto own = kj::heap<Router::Caller>(worker_.parts.router);
    auto called = own->Call({target, interface_id, method_id}, std::move(params), options);
    return called.attach(kj::mv(own));
  }

 private:
  PublicWorker& worker_;
  Router::Caller caller_;
};

// Sends the few calls that the port needs for itself, which the public's share does not limit.
class PortsOwnOrigin final : public CallOrigin {
 public:
  explicit PortsOwnOrigin(Router& router) : caller_(router, Router::Caller::Of::kMany) {}
  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const SendOptions& options) override {
    return caller_.Call({target, interface_id, method_id}, std::move(params), options);
  }

 private:
  Router::Caller caller_;
};

}  // namespace

kj::Promise<kj::Own<kj::AsyncIoStream>> PublicShared::Open(Host& host,
                                                           kj::Own<kj::AsyncIoStream> stream) {
  if (tls != nullptr) return tls->Accept(host, kj::mv(stream));
  return kj::mv(stream);
}

PublicWorker::PublicWorker(const WorkerParts& of_worker, PublicShared& of_node)
    : parts(of_worker),
      shared(of_node),
      calls(
          kj::refcounted<PublicOrigin>(*this), [this] { return self.map; }, &self.registry),
      bans(host, kj::refcounted<PortsOwnOrigin>(parts.router),
           {.map = [this] { return self.map; },
            .on_loaded = [this] { ++shared.workers_with_bans; },
            .on_disconnect = [this](const std::string& user) { users.Forget(user); }}) {
  calls.hides_type = [this](uint64_t type) { return !users.NamesType(type); };
  topics.feeds().OnNewMessage([this](const ActorId& topic, uint64_t owner, size_t bytes) {
    const auto id = Subscriptions::IdOf(LanguageInKey(topic.key), NameInKey(topic.key));
    const absl::Duration rest = limits.ChargeFanOut(
        self.Now(), owner, subscriptions.CountReaders(id) * PublicLimits::CostOf(bytes));
    if (rest > absl::ZeroDuration()) {
      refusals.Note({PublicReason::kFanOut,
                     absl::StrCat("the topic ", std::string(NameInKey(topic.key)),
                                  " is slowed down, because a publisher is far over its rate")},
                    {});
    }
    return rest;
  });
}

std::optional<Refusal> PublicWorker::TakeOfRules(const KnownUser& user, const Wish& wish) {
  // A join keeps an actor in memory for minutes, which the rate of requests does not allow for. The
  // count is enough for all presences of a socket that has reconnected.
  static const auto& joins = *new Rule::Limit{
      .count = 256, .period = absl::Minutes(4), .rule = "join, without a limit of its own"};
  std::vector<const Rule::Limit*> of_rules = users.LimitsOn(user, wish);
  if (of_rules.empty() && wish.verb == Verb::kJoin) of_rules.push_back(&joins);
  if (of_rules.empty()) return std::nullopt;
  return limits.TakeOfRules(self.Now(), Owner(user.name, user.address), user.address, of_rules);
}

std::optional<Refusal> PublicWorker::MakeRoomToSubscribe(
    const Owner& owner, std::optional<Subscriptions::TopicId> topic) {
  return subscriptions.MakeRoom(owner, topic, self.memory.budget().AnswerQuotaBytes());
}

std::optional<kj::Exception> PublicWorker::WhyNoMemoryFor(size_t call_bytes) {
  self.memory.OnTaken(call_bytes + kWaitingCallBytes);
  const Router& router = parts.router;
  const size_t held = router.outstanding_bytes() + router.outstanding() * kWaitingCallBytes;
  if (auto why = self.WhyNoMemoryFor(call_bytes, 2 * held)) return Overloaded(*why);
  return std::nullopt;
}

Refusal PublicWorker::WhyNotOffered(Verb verb, const std::string& type, const TypeSchema* schema,
                                    const std::string& method) {
  using enum PublicReason;
  if (!users.TypeNamed(type)) {
    const auto known = calls.TypeNamed(type);
    if (!known.ok()) return {kUnknownType, std::string(known.status().message())};
    if (users.NamesType(*known))  // The cluster's port ignores the case of names.
      return {kUnknownType, absl::StrCat("the rules spell the type ", type, " differently")};
    return {kNoRule, absl::StrCat("no rule names the type ", type)};
  }
  if (schema != nullptr && schema->Find(method) == nullptr)
    return {kUnknownMethod, absl::StrCat("the type ", type, " has no method ", method)};
  constexpr const char* kVerbs[] = {"", "read ", "publish ", "join ", "pass "};
  return {kNoRule, absl::StrCat("there is no rule such as '", kVerbs[static_cast<size_t>(verb)],
                                type, method.empty() ? "" : ".", method, "/KEY'")};
}

}  // namespace troupe
