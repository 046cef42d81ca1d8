#include "troupe/public_port/users/public_users.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "capnp/dynamic.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/public_port/users/logins.h"
#include "troupe/public_port/users/passed_refs.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/cluster_clock.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr size_t kAskedRefsMax = 16;  // Of one call, so that it cannot cause thousands.

// A wish as rules see it.
struct WishInRules {
  explicit WishInRules(const Wish& wish)
      : method(wish.method ? NameInRules(*wish.method) : ""),
        request{wish.verb, wish.type, "", method, wish.key} {
    // Inherited methods are often callbacks, which only topics and other actors should call.
    request.by_name_only =
        wish.method && wish.method->getContainingInterface().getProto().getId() != wish.type;
  }
  const std::string method;
  Rules::Request request;
};

// Calls the method that a rule names after `if`. The method is known only at run time, so its
// message is built by reflection. Rules::Parse() has checked its parameters and its result.
kj::Promise<bool> PutQuestion(CallOrigin& origin, const Rules::Question& question,
                              const KnownUser& user, const std::string& key) {
  const auto method = question.method;
  OutgoingMessage message;
  auto params = message.root().initAs<capnp::DynamicStruct>(method.getParamType());
  for (auto field : method.getParamType().getFields()) {
    const std::string& text = field.getProto().getName() == "user" ? user.name : key;
    params.set(field, capnp::Text::Reader(text.c_str(), text.size()));
  }
  return origin
      .Call(question.actor, method.getContainingInterface().getProto().getId(), method.getOrdinal(),
            message.Take(), {.deadline = kUserCheckLimit, .metadata = user.metadata})
      .then([type = method.getResultType()](Payload&& payload) {
        IncomingMessage results(std::move(payload), {});
        return results.root().getAs<capnp::DynamicStruct>(type).get(type.getFields()[0]).as<bool>();
      });
}

}  // namespace

PublicUsers::PublicUsers(Host& host, NodeUsers& node, kj::Own<CallOrigin> origin)
    : host_(host),
      node_(node),
      origin_(kj::mv(origin)),
      logins_(kj::heap<Logins>(host, node, Share(origin_))),
      rules_(node.rules()),
      keys_(node.keys()),
      following_(FollowRules().eagerlyEvaluate(nullptr)) {
  ExpectChange();
}

PublicUsers::~PublicUsers() noexcept(false) = default;

kj::Promise<SharedUser> PublicUsers::Identify(const std::string& token,
                                              const std::string& address) {
  return logins_->Identify(token, address);
}

void PublicUsers::Forget(const std::string& user) { logins_->Forget(user); }

kj::Promise<Refusal> PublicUsers::WhenSignedOut(SharedUser user, std::string token) {
  if (user->is_anonymous() || user->signer) return kj::NEVER_DONE;
  return WhileKnown(std::move(user), std::move(token)).AsPromise().then([] {
    return troupe::Refusal{PublicReason::kExpiredToken,
                           "the token has expired early: the service no longer knows it"};
  });
}

// A function that gives no answer ends nothing, or an outage of its database would close all
// sockets. The pauses differ, because the clients of a dead node come back together.
Task<void> PublicUsers::WhileKnown(SharedUser user, std::string token) {
  for (;;) {
    const absl::Duration pause = node_.options().recheck * (1 + host_.random().Unit() / 10);
    co_await host_.timer().afterDelay(ToKj(std::max(pause, absl::Seconds(1))));
    auto identified = Identify(token, user->address);
    auto found = co_await Settled(identified);
    if (found.ok() ? found.value()->name != user->name
                   : ErrorCodeOf(found.error()) == ErrorCode::kNeedsToken)
      co_return;
  }
}

const char* PublicUsers::WhyVoid(const KnownUser& user) const {
  if (ClusterClock::Of(host_).Now() >= user.expires) return "has expired";
  const auto has_signer = [&user](const JwtKeys& keys) {
    return std::ranges::count(keys, *user.signer, &JwtKey::hash) > 0;
  };
  // `keys_` needs no lock, but may lack a new key.
  if (!user.signer || has_signer(*keys_) || has_signer(*node_.keys())) return nullptr;
  return "has expired with its key";
}

std::optional<uint64_t> PublicUsers::TypeNamed(std::string_view name) const {
  for (const Rule& rule : rules_->of_users.list()) {
    if (name.starts_with('@') ? name == absl::StrFormat("@0x%016x", rule.type)
                              : name == rule.type_name)
      return rule.type;
  }
  return std::nullopt;
}

bool PublicUsers::NamesType(uint64_t type) const {
  return std::ranges::count(rules_->of_users.list(), type, &Rule::type) > 0;
}

bool PublicUsers::Offers(const Wish& wish) const {
  return rules_->of_users.Names(WishInRules(wish).request);
}

// Asks no actor. An empty verdict is a refusal.
Rules::Verdict PublicUsers::VerdictOn(const KnownUser& user, const Wish& wish) const {
  if (WhyVoid(user) != nullptr || !IsPlainKey(wish.key) || wish.key.size() > kKeyBytesMax)
    return {};
  const Rules& rules = user.is_anonymous() ? rules_->of_anonymous : rules_->of_users;
  return rules.Judge(WishInRules(wish).request, {user.name, &user.claims});
}

std::vector<const Rule::Limit*> PublicUsers::LimitsOn(const KnownUser& user,
                                                      const Wish& wish) const {
  const Rules& rules = user.is_anonymous() ? rules_->of_anonymous : rules_->of_users;
  if (!rules.has_limits()) return {};
  return rules.LimitsOn(WishInRules(wish).request, {user.name, &user.claims});
}

// Finds the reason after a verdict was no, so that allowed requests pay for no texts.
kj::Exception PublicUsers::Refusal(const KnownUser& user, const Wish& wish) const {
  constexpr const char* kDeeds[] = {"call", "read",          "publish to",
                                    "join", "pass a ref to", "read the history of"};
  if (const char* why = WhyVoid(user)) return BadToken(absl::StrCat("it ", why));
  if (wish.verb != Verb::kPass && !Offers(wish))
    return Unimplemented("the public port offers no such method or topic");
  const auto& rules = rules_->of_users.list();
  const auto rule = std::ranges::find(rules, wish.type, &Rule::type);
  const ActorId target{wish.type, wish.key.substr(0, 200)};
  const std::string deed =
      absl::StrCat(kDeeds[static_cast<size_t>(wish.verb)], " ",
                   rule == rules.end() ? "an actor of this type" : target.ToString(rule->type_name),
                   wish.method ? " with " + NameInRules(*wish.method) : "");
  if (user.is_anonymous()) return Failed("a token is needed to " + deed, ErrorCode::kNeedsToken);
  return Failed(absl::StrCat("not allowed: user ", user.name, " may not ", deed),
                ErrorCode::kNotAllowed);
}

// The called actor may use any ref that it gets, with its own rights. So each ref in the parameters
// is a further wish, which needs a rule `pass`. No actor is asked if one wish is refused anyway.
std::optional<kj::Promise<void>> PublicUsers::Judge(const SharedUser& user, const Wish& wish,
                                                    const Payload& params) {
  std::vector<Doubt> doubts;
  const auto may_be_allowed = [&](const Wish& one) {
    Rules::Verdict verdict = VerdictOn(*user, one);
    if (verdict.allowed) return true;
    if (verdict.questions.empty() || doubts.size() > kAskedRefsMax) return false;
    doubts.push_back({one, std::move(verdict.questions)});
    return true;
  };
  if (!may_be_allowed(wish)) return kj::Promise<void>(Refusal(*user, wish));
  if (wish.method && !params.empty()) {
    for (const ActorId& ref : RefsPassed(params, wish.method->getParamType(), Share(origin_))) {
      const Wish pass{Verb::kPass, ref.type, ref.key};
      if (!may_be_allowed(pass)) return kj::Promise<void>(Refusal(*user, pass));
    }
  }
  if (doubts.empty()) return std::nullopt;
  return AskActors(user, std::move(doubts)).AsPromise();
}

kj::Promise<void> PublicUsers::Check(const SharedUser& user, const Wish& wish,
                                     const Payload& params) {
  auto later = Judge(user, wish, params);
  return later ? kj::mv(*later) : ReadyNow();
}

// Each doubt needs one yes. An error of the asked method counts as no, but an actor that cannot be
// reached leaves the answer open, and the user may try again.
Task<void> PublicUsers::AskActors(SharedUser user, std::vector<Doubt> doubts) {
  // The schema of a wish may not outlive the first wait.
  std::vector<std::optional<kj::Exception>> refusals;
  for (const Doubt& doubt : doubts) refusals.push_back(Refusal(*user, doubt.wish));
  for (size_t i = 0; i < doubts.size(); ++i) {
    bool agreed = false;
    for (const Rules::Question& question : doubts[i].questions) {
      try {
        if (!agreed) agreed = co_await PutQuestion(*origin_, question, *user, doubts[i].wish.key);
      } catch (...) {
        const kj::Exception error = internal::CaughtException();
        kj::Exception unknown = logins_->Conceal("right", error);
        if (!IsFromCallee(error)) refusals[i].emplace(kj::mv(unknown));
      }
    }
    if (!agreed) co_await Fail(kj::mv(*refusals[i]));
  }
}

// Sleeps until something may have changed: the rules or keys, the end of the token, or the time to
// ask an actor again. Then it judges the wish once more.
kj::Promise<void> PublicUsers::WhileAllowed(SharedUser user, Wish wish) {
  const Rules::Verdict verdict = VerdictOn(*user, wish);
  if (!verdict.allowed && verdict.questions.empty()) return Refusal(*user, wish);
  const absl::Duration pause =  // The wall clock may jump.
      std::min(verdict.allowed ? absl::Minutes(1) : node_.options().recheck,
               user->expires - ClusterClock::Of(host_).Now());
  return changed_.addBranch()
      .exclusiveJoin(host_.timer().afterDelay(ToKj(std::max(pause, absl::Milliseconds(10)))))
      .then([this, user = std::move(user), wish = std::move(wish)] {
        if (VerdictOn(*user, wish).questions.empty()) return WhileAllowed(user, wish);
        return CheckAgain(user, wish).AsPromise().then([this, user, wish] {
          return WhileAllowed(user, wish);
        });
      });
}

bool PublicUsers::EndsRight(const kj::Exception& refusal, int in_a_row) {
  constexpr int kRecheckTries = 3;  // So a failover of the asked actor ends no subscription.
  return in_a_row >= kRecheckTries || ErrorCodeOf(refusal) != ErrorCode::kBusy;
}

Task<void> PublicUsers::CheckAgain(SharedUser user, Wish wish) {
  for (int tries = 1;; ++tries) {
    // New rules wake all readers at once, and their questions should not come in one burst.
    const absl::Duration spread = node_.options().recheck / 10 * tries;
    co_await host_.timer().afterDelay(ToKj(spread * host_.random().Unit()));
    auto checking = Check(user, wish);
    auto checked = co_await Settled(checking);
    if (checked.ok()) co_return;
    if (EndsRight(checked.error(), tries)) co_await Fail(kj::mv(checked.error()));
  }
}

// The control loop loads new rules and keys. Each worker picks them up by itself, so that judging a
// request needs no lock.
kj::Promise<void> PublicUsers::FollowRules() {
  const UsersOptions& options = node_.options();
  if (options.rules_file.empty() && options.jwt.keys.empty() && options.jwt.secret_file.empty())
    return kj::READY_NOW;
  return host_.timer().afterDelay(ToKj(kFileWatchPeriod / 4)).then([this] {
    if (node_.rules() != rules_ || node_.keys() != keys_) {
      rules_ = node_.rules();
      keys_ = node_.keys();
      change_->fulfill();
      ExpectChange();
    }
    return FollowRules();
  });
}

void PublicUsers::ExpectChange() {
  auto next = kj::newPromiseAndFulfiller<void>();
  changed_ = next.promise.fork();
  change_ = kj::mv(next.fulfiller);
}

}  // namespace troupe
