#include "troupe/public_port/users/logins.h"

#include <openssl/evp.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/caller_address.h"
#include "troupe/actors/who_calls.h"
#include "troupe/public_port/users/jwt.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/cluster_clock.h"
#include "troupe/runtime/hashed_id.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/tls/strangers.h"

namespace troupe {
namespace {

constexpr size_t kLoginCacheKibMax = 8 << 10;  // Some thousand users.
// The program's function may ask a database, which one address must not keep busy by itself.
constexpr size_t kAskedOfAddressMax = 64;
// A connection waits for its refusal, so this pace slows down an address that guesses tokens.
constexpr size_t kRefusedTokensPerSecond = 100;
constexpr absl::Duration kRefusalDelayMax = absl::Seconds(5);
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
  if (!user.issuer.empty())
    user.metadata = user.metadata.With(kUserIssuer, HashedId(user.issuer).ToString());
  return std::make_shared<KnownUser>(std::move(user));
}

SharedUser UserAt(KnownUser user, const std::string& address) {
  user.address = address;
  user.metadata = user.metadata.With(kCallerAddress, address);
  return std::make_shared<KnownUser>(std::move(user));
}

SharedUser AnonymousUserAt(const std::string& address) {
  return UserAt({User(), MetadataOfUser("")}, address);
}

}  // namespace

kj::Exception BadToken(const std::string& why) {
  return Failed("the token is not valid: " + why, ErrorCode::kNeedsToken);
}

Logins::Logins(Host& host, NodeUsers& node, kj::Own<CallOrigin> origin)
    : host_(host), node_(node), origin_(kj::mv(origin)) {}

// A signature costs far more than a call, and a client sends the same token many times. So a good
// token is remembered, by its hash: that is short, and the cache then holds no tokens.
kj::Promise<SharedUser> Logins::Identify(const std::string& token, const std::string& address) {
  if (token.empty()) return AnonymousUserAt(address);
  if (token.size() > kUserTokenBytesMax)
    return Refuse(absl::StrCat("it has more than ", kUserTokenBytesMax, " bytes"), address);
  // SHA256() would look the algorithm up for each token, which takes longer than the hash.
  static const EVP_MD* const sha256 = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  Digest digest;
  const int hashed =
      EVP_Digest(token.data(), token.size(), digest.data(), nullptr, sha256, nullptr);
  if (hashed != 1) return Overloaded(kNoLoginNow, ErrorCode::kBusy);
  const absl::Time now = ClusterClock::Of(host_).Now();
  Remembered entry{nullptr, absl::InfiniteFuture(), node_.keys()};
  const auto known = cache_.find(digest);
  if (known != cache_.end() && now < known->second.until && known->second.keys == entry.keys) {
    SharedUser& user = known->second.user;
    if (user->address != address) user = UserAt(*user, address);
    return SharedUser(user);
  }
  const bool is_jwt = entry.keys != nullptr && LooksLikeJwt(token);
  if (!is_jwt && node_.options().authenticate == nullptr)
    return Refuse(entry.keys ? "it is no signed JWT" : "this port has no keys to check it",
                  address);
  if (!is_jwt) entry.until = now + node_.options().recheck;
  auto finding = is_jwt ? ByKeys(token, address) : ByFunctionInTurn(token, Owner("", address));
  return kj::mv(finding).AsPromise().then([this, digest, entry, address](Found&& found) {
    return Admit(std::move(found), digest, entry, address);
  });
}

// A token that no key has signed may have a key that the provider has just published, also under an
// old `kid`. So it waits for the next fetch. Only forgers wait in vain.
Task<Logins::Found> Logins::ByKeys(std::string token, std::string address) {
  const auto tried = node_.keys();
  Found found = co_await Verify(token, address);
  if (!absl::IsNotFound(found.status()) || node_.published() == nullptr) co_return found;
  const uint64_t fetch = node_.published()->Want();
  const absl::Time late = host_.clock().Now() + kUserCheckLimit;
  while (!node_.published()->HasSucceeded(fetch)) {
    if (host_.clock().Now() >= late) co_return absl::UnavailableError("");
    co_await host_.timer().afterDelay(100 * kj::MILLISECONDS);
  }
  if (node_.keys() == tried) co_return found;
  co_return co_await Verify(token, address);
}

// The check runs on another thread, and may outlive this object, so it takes copies of all it
// needs.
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

Task<Logins::Found> Logins::ByFunctionInTurn(std::string token, Owner address) {
  const absl::Time late = host_.clock().Now() + kUserCheckLimit / 2;
  while (asking_.HeldBy(address) >= kAskedOfAddressMax) {
    if (host_.clock().Now() >= late) co_return absl::UnavailableError("");
    co_await host_.timer().afterDelay(ToKj(absl::Milliseconds(200) * host_.random().Unit()));
  }
  const Shares::Share counted(asking_, address, 1);
  co_return co_await ByFunction(token);
}

kj::Promise<Logins::Found> Logins::ByFunction(const std::string& token) {
  auto attempt = kj::heap(LoginAttempt{token, host_, Share(origin_)});
  auto answer = kj::evalNow([&] { return node_.options().authenticate(*attempt).AsPromise(); });
  return host_.timer()
      .timeoutAfter(ToKj(kUserCheckLimit), kj::mv(answer))
      .attach(kj::mv(attempt))
      .then(
          [](std::optional<User>&& user) -> kj::Promise<Found> {
            return user ? Found(KnownUser{*std::move(user)})
                        : Found(absl::NotFoundError("it is unknown"));
          },
          [this](kj::Exception&& error) -> kj::Promise<Found> { return Conceal("token", error); });
}

kj::Promise<SharedUser> Logins::Admit(Found found, const Digest& digest, Remembered entry,
                                      const std::string& address) {
  if (absl::IsUnavailable(found.status())) return Overloaded(kNoLoginNow, ErrorCode::kBusy);
  if (!found.ok()) return Refuse(std::string(found.status().message()), address);
  if (found->expires <= ClusterClock::Of(host_).Now()) return Refuse("it has expired", address);
  auto unfit = kj::runCatchingExceptions(
      [&] { entry.user = MakeKnown(*std::move(found), node_.options().passed_claims); });
  KJ_IF_MAYBE (e, unfit) return Refuse(Words(*e), address);
  entry.user = UserAt(*entry.user, address);
  entry.until = std::min(entry.until, entry.user->expires);
  Remember(digest, entry);
  return std::move(entry.user);
}

// A user who shows thousands of valid tokens pushes only its own out of the cache.
void Logins::Remember(const Digest& digest, Remembered entry) {
  entry.share = std::make_shared<Shares::Share>(
      cache_shares_, Owner(entry.user->name, ""), 1 + BytesOfLogin(*entry.user) / 1024,
      [this, digest](Shares::Cause) { cache_.erase(digest); });
  cache_[digest] = std::move(entry);
  if (cache_shares_.total() <= kLoginCacheKibMax) return;
  if (const absl::Time now = host_.clock().Now(); now - swept_ > absl::Seconds(10)) {
    swept_ = now;
    absl::erase_if(cache_, [wall = ClusterClock::Of(host_).Now()](const auto& known) {
      return known.second.until <= wall;
    });
  }
  while (cache_shares_.total() > kLoginCacheKibMax) cache_shares_.EvictFromLargest();
}

kj::Promise<SharedUser> Logins::Refuse(std::string why, const std::string& address) {
  const absl::Time now = host_.clock().Now();
  const Rate rate = Rate::PerSecond(kRefusedTokensPerSecond);
  const absl::Duration wait = refusals_.Wait(now, address, rate);
  if (wait < kRefusalDelayMax) refusals_.Charge(now, address, rate, 1);
  if (wait == absl::ZeroDuration()) return BadToken(why);
  return host_.timer()
      .afterDelay(ToKj(wait))
      .then([why = std::move(why)]() -> kj::Promise<SharedUser> { return BadToken(why); });
}

void Logins::Forget(const std::string& user) {
  if (node_.options().authenticate == nullptr) return;
  absl::erase_if(cache_, [&user](const auto& known) { return known.second.user->name == user; });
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
