#include "troupe/public_port/users/logins.h"

#include <openssl/sha.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/channels/anonymous_group.h"
#include "troupe/actors/who_calls.h"
#include "troupe/public_port/users/jwt.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/cluster_clock.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/tls/strangers.h"

namespace troupe {
namespace {

constexpr size_t kYoungLoginsBytesMax = 4 << 20;  // Some thousand users.
constexpr size_t kWaitingLoginsMax = 4096;        // Each holds its token.
// A connection waits for its refusal, so this pace leaves the worker to others in a flood.
constexpr absl::Duration kTimePerRefusal = absl::Milliseconds(1);
constexpr absl::Duration kRefusalDelayMax = absl::Seconds(2);
constexpr char kNoLoginNow[] = "cannot check the token now: try again";

size_t BytesOfLogin(const KnownUser& user) {
  size_t bytes = 512 + user.name.size() + user.metadata.bytes();
  for (const auto& [name, value] : user.claims) bytes += 112 + name.size() + value.size();
  return bytes;
}

// Throws FAILED if the user does not fit into the metadata of calls.
SharedUser MakeKnown(KnownUser user, const std::vector<std::string>& passed_claims) {
  const auto is_control = [](unsigned char c) { return c < 0x20 || c == 0x7f; };
  if (user.name.empty() || user.name.size() > kUserNameBytesMax ||
      std::ranges::any_of(user.name, is_control)) {
    Throw(Failed(absl::StrCat("expected a user name of 1 to ", kUserNameBytesMax,
                              " bytes without control characters")));
  }
  Claims passed;
  for (const std::string_view wanted : passed_claims) {  // "NAME", or "NAME=VALUE" for one item.
    const size_t equals = wanted.find('=');
    for (auto [at, end] = user.claims.equal_range(wanted.substr(0, equals)); at != end; ++at) {
      if (equals == wanted.npos || at->second == wanted.substr(equals + 1)) passed.insert(*at);
    }
  }
  user.metadata = MetadataOfUser(user.name, passed);
  return std::make_shared<KnownUser>(std::move(user));
}

SharedUser AnonymousUserAt(const std::string& address) {
  const std::string group = std::to_string(std::hash<std::string>()(address) % kAnonymousGroups);
  return std::make_shared<KnownUser>(
      KnownUser{User(), MetadataOfUser("").With(kAnonymousGroup, group)});
}

}  // namespace

kj::Exception BadToken(const std::string& why) {
  return Failed("the token is not valid: " + why, ErrorCode::kNeedsToken);
}

Logins::Logins(Host& host, NodeUsers& node, kj::Own<CallOrigin> origin)
    : host_(host), node_(node), origin_(kj::mv(origin)) {}

kj::Promise<SharedUser> Logins::Identify(const std::string& token, const std::string& address) {
  if (token.empty()) return AnonymousUserAt(address);
  if (token.size() > kUserTokenBytesMax)
    return Refuse(absl::StrCat("it has more than ", kUserTokenBytesMax, " bytes"));
  Digest digest;
  SHA256(reinterpret_cast<const unsigned char*>(token.data()), token.size(), digest.data());
  const absl::Time now = ClusterClock::Of(host_).Now();
  Remembered entry{nullptr, absl::InfiniteFuture(), node_.keys()};
  for (const auto* table : {&young_, &old_}) {
    const auto known = table->find(digest);
    if (known != table->end() && now < known->second.until && known->second.keys == entry.keys)
      return SharedUser(known->second.user);
  }
  const bool is_jwt = entry.keys != nullptr && LooksLikeJwt(token);
  if (!is_jwt && node_.options().authenticate == nullptr)
    return Refuse(entry.keys ? "it is no signed JWT" : "this port has no keys to check it");
  if (!is_jwt) entry.until = now + node_.options().recheck;
  auto finding = is_jwt ? ByKeys(token, address).AsPromise() : ByFunction(token);
  return finding.then(
      [this, digest, entry](Found&& found) { return Admit(std::move(found), digest, entry); });
}

// A token that no key has signed may have a key that the provider has just published, also under an
// old `kid`. So it waits for the next fetch. Only forgers wait in vain.
Task<Logins::Found> Logins::ByKeys(std::string token, std::string address) {
  const auto tried = node_.keys();
  Found found = co_await Verify(token, address);
  if (!absl::IsNotFound(found.status()) || node_.published() == nullptr) co_return found;
  const uint64_t fetch = node_.published()->Want();
  if (waiting_ >= kWaitingLoginsMax) co_return absl::UnavailableError("");
  ++waiting_;
  KJ_DEFER(--waiting_);
  const absl::Time late = host_.clock().Now() + kUserCheckLimit;
  while (!node_.published()->HasSucceeded(fetch)) {
    if (host_.clock().Now() >= late) co_return absl::UnavailableError("");
    co_await host_.timer().afterDelay(100 * kj::MILLISECONDS);
  }
  if (node_.keys() == tried) co_return found;
  co_return co_await Verify(token, address);
}

kj::Promise<Logins::Found> Logins::Verify(const std::string& token, const std::string& address) {
  auto found = std::make_shared<Found>();
  auto check = [found, token, keys = node_.keys(), options = node_.options().jwt,
                now = ClusterClock::Of(host_).Now()] {
    *found = VerifyJwt(token, *keys, options, now);
    return found->ok();
  };
  return CheckStranger(host_, address, kj::mv(check))
      .then([found](bool) { return std::move(*found); },
            [](kj::Exception&&) { return Found(absl::UnavailableError("")); });
}

kj::Promise<Logins::Found> Logins::ByFunction(const std::string& token) {
  if (asking_ >= kWaitingLoginsMax) return Found(absl::UnavailableError(""));
  ++asking_;
  auto attempt = kj::heap(LoginAttempt{token, host_, Share(origin_)});
  auto answer = kj::evalNow([&] { return node_.options().authenticate(*attempt).AsPromise(); });
  return host_.timer()
      .timeoutAfter(ToKj(kUserCheckLimit), kj::mv(answer))
      .attach(kj::mv(attempt), kj::defer([this] { --asking_; }))
      .then(
          [](std::optional<User>&& user) -> kj::Promise<Found> {
            return user ? Found(KnownUser{*std::move(user)})
                        : Found(absl::NotFoundError("it is unknown"));
          },
          [this](kj::Exception&& error) -> kj::Promise<Found> { return Conceal("token", error); });
}

kj::Promise<SharedUser> Logins::Admit(Found found, const Digest& digest, Remembered entry) {
  if (absl::IsUnavailable(found.status())) return Overloaded(kNoLoginNow, ErrorCode::kBusy);
  if (!found.ok()) return Refuse(std::string(found.status().message()));
  if (found->expires <= ClusterClock::Of(host_).Now()) return Refuse("it has expired");
  auto unfit = kj::runCatchingExceptions(
      [&] { entry.user = MakeKnown(*std::move(found), node_.options().passed_claims); });
  KJ_IF_MAYBE (e, unfit) return Refuse(Words(*e));
  if (young_bytes_ > kYoungLoginsBytesMax) {
    old_ = std::exchange(young_, {});
    young_bytes_ = 0;
  }
  young_bytes_ += BytesOfLogin(*entry.user);
  entry.until = std::min(entry.until, entry.user->expires);
  young_[digest] = entry;
  return std::move(entry.user);
}

kj::Promise<SharedUser> Logins::Refuse(std::string why) {
  const absl::Time now = host_.clock().Now();
  last_refusal_ = std::clamp(last_refusal_ + kTimePerRefusal, now, now + kRefusalDelayMax);
  if (last_refusal_ == now) return BadToken(why);
  return host_.timer()
      .afterDelay(ToKj(last_refusal_ - now))
      .then([why = std::move(why)]() -> kj::Promise<SharedUser> { return BadToken(why); });
}

kj::Exception Logins::Conceal(const char* checked, const kj::Exception& error) {
  if (const auto held_back = warnings_.Admit(host_.clock().Now())) {
    host_.log().Warning("the check of a user has failed",
                        {{"of", checked}, {"error", Words(error)}, {"not_logged", *held_back}});
  }
  return Overloaded(absl::StrCat("cannot check the ", checked, " now: try again"),
                    ErrorCode::kBusy);
}

}  // namespace troupe
