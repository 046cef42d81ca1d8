#include "troupe/public_port/bans/known_bans.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/values.h"
#include "troupe/actors/who_calls.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/patterns/topics/topic_reader.h"
#include "troupe/public_port/ban_list.h"
#include "troupe/public_port/bans.h"
#include "troupe/public_port/bans/entry_name.h"
#include "troupe/public_port/bans/removals.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/cluster_clock.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/log_throttle.h"

namespace troupe {
namespace {

// The topic usually wakes a worker at once. This look is for a topic that fails over, and for a
// list that is restored or erased, which publishes nothing.
constexpr absl::Duration kLookAtBansEvery = absl::Seconds(2);
constexpr absl::Duration kLookAtBansAgain = absl::Milliseconds(100);  // Until a look succeeds.
constexpr absl::Duration kReadBansLimit = absl::Seconds(5);           // Outlasts a failover.
constexpr absl::Duration kForgetEndedBansEvery = absl::Minutes(10);
constexpr size_t kLapsesWaitingMax = 1 << 16;  // New rules may end all subscriptions at once.

// The metadata marks a call as the public port's, which the cluster's permissions do not judge.
schema::BanList::Client BanListAt(const kj::Own<CallOrigin>& origin) {
  return Refer<schema::BanList>(Share(origin), kBanListKey,
                                {.deadline = kReadBansLimit, .metadata = MetadataOfUser("")});
}

uint64_t NonceIn(const absl::flat_hash_map<uint64_t, uint64_t>& removals, uint64_t name) {
  const auto found = removals.find(name);
  return found == removals.end() ? 0 : found->second;
}

Refusal KickRefusal(const std::string& user) {
  return {PublicReason::kKicked, absl::StrCat("not allowed: user ", user, " was kicked out")};
}

Refusal BanRefusal(const std::string& user, absl::Time until) {
  const std::string end = absl::FormatTime(" until %Y-%m-%dT%H:%M:%SZ", until, absl::UTCTimeZone());
  return {PublicReason::kBanned, absl::StrCat("not allowed: user ", user, " is banned",
                                              until == absl::InfiniteFuture() ? "" : end)};
}

std::string TokenIdOf(const User& user) {
  const auto id = user.claims.find(kTokenIdClaim);
  return id == user.claims.end() ? "" : id->second;
}

}  // namespace

bool HasBanList(const ClusterState& map) {
  const HostedType* const type = map.FindType(capnp::typeId<schema::BanList>());
  return type != nullptr && !type->retired;
}

// Is listed in `waiters_` as long as its promise exists. Its place is a RemovalByKick(). Without
// one, it stands for a whole socket or stream.
class KnownBans::Waiter {
 public:
  Waiter(kj::PromiseFulfiller<Refusal>& of_promise, KnownBans& all, const std::string& user,
         std::optional<uint64_t> at, std::string of_token = "")
      : fulfiller(of_promise),
        place(at),
        token_id(std::move(of_token)),
        all_(all),
        entry_(all.waiters_.emplace(user, this)) {}
  ~Waiter() { all_.waiters_.erase(entry_); }
  KJ_DISALLOW_COPY(Waiter);

  kj::PromiseFulfiller<Refusal>& fulfiller;
  const std::optional<uint64_t> place;
  const std::string token_id;

 private:
  KnownBans& all_;
  const std::multimap<std::string, Waiter*>::iterator entry_;
};

KnownBans::KnownBans(Host& host, kj::Own<CallOrigin> origin, Hooks hooks)
    : host_(host), origin_(kj::mv(origin)), hooks_(std::move(hooks)), following_(Follow()) {}

KnownBans::~KnownBans() noexcept(false) = default;

kj::Promise<void> KnownBans::WhenLoaded() {
  return loading_.addBranch().exclusiveJoin(host_.timer().afterDelay(ToKj(kReadBansLimit)));
}

std::optional<Refusal> KnownBans::WhyShutOut(const User& user) const {
  if (!loaded_ && !user.name.empty())
    return Refusal{PublicReason::kUnchecked, "cannot check the list of bans now: try again"};
  return until_.empty() ? std::nullopt : WhyListed(user.name, TokenIdOf(user));
}

std::optional<Refusal> KnownBans::WhyListed(const std::string& user,
                                            const std::string& token_id) const {
  const auto holds = [this](auto entry) {
    return entry != until_.end() && entry->second > ClusterClock::Of(host_).Now();
  };
  if (const auto ban = until_.find(user); holds(ban)) return BanRefusal(user, ban->second);
  if (!token_id.empty() && holds(until_.find(BanEntryName(user, token_id))))
    return Refusal{PublicReason::kBadToken, "the token is not valid: it was revoked"};
  return std::nullopt;
}

void KnownBans::EndIfListed(const std::string& user, Waiter& waiter) const {
  if (waiter.place) return;
  if (auto why = WhyListed(user, waiter.token_id)) waiter.fulfiller.fulfill(*std::move(why));
}

kj::Promise<Refusal> KnownBans::WhenDisconnected(const User& user) {
  if (user.name.empty()) return kj::NEVER_DONE;
  if (auto why = WhyShutOut(user)) return *std::move(why);
  return kj::newAdaptedPromise<Refusal, Waiter>(*this, user.name, std::nullopt, TokenIdOf(user));
}

kj::Promise<Refusal> KnownBans::WhenKicked(const std::string& user, Verb verb,
                                           const ActorId& place) {
  if (user.empty()) return kj::NEVER_DONE;
  return kj::newAdaptedPromise<Refusal, Waiter>(*this, user, RemovalByKick(user, verb, place));
}

// The nonces are random, so their sum changes with each of them.
uint64_t KnownBans::StampOfRemovals(const std::string& user, const ActorId& topic) const {
  if (removals_.empty() || user.empty()) return 0;
  return NonceIn(removals_, kRemovalOfAll) + NonceIn(removals_, RemovalByBan(user)) +
         NonceIn(removals_, RemovalByKick(user, Verb::kRead, topic)) +
         NonceIn(removals_, RemovalByLapse(user, topic));
}

void KnownBans::NoteRefusal(const std::string& user, const ActorId& topic,
                            const kj::Exception& refusal) {
  if (ErrorCodeOf(refusal) != ErrorCode::kNotAllowed || user.empty() || !listening_ ||
      lapses_.size() >= kLapsesWaitingMax)
    return;
  const bool is_reporting = !lapses_.empty();
  lapses_.emplace(RemovalByLapse(user, topic), user);
  if (!is_reporting) reporting_.emplace(ReportLapses());
}

// Reports one at a time, so that many lapses delay no ban.
Task<void> KnownBans::ReportLapses() {
  while (!lapses_.empty()) {
    const auto lapse = lapses_.begin();
    auto request = BanListAt(origin_).lapseRequest();
    request.setUser({lapse->second.c_str(), lapse->second.size()});
    request.setRemoval(lapse->first);
    kj::Promise<void> sent = request.send().ignoreResult();
    const auto reported = co_await Settled(sent);
    // A node of 1.0.0-rc.1 lacks the method. Other errors may pass, as long as there is a list.
    if (reported.ok() || reported.error().getType() == kj::Exception::Type::UNIMPLEMENTED ||
        !listening_) {
      lapses_.erase(lapse);
      continue;
    }
    auto pause = host_.timer().afterDelay(ToKj(kLookAtBansEvery));
    co_await pause;
  }
}

// A promise goes on only in a later turn of the event loop, so `waiters_` does not change here.
void KnownBans::End(const std::string& user, std::optional<uint64_t> place, const Refusal& why) {
  for (auto [at, end] = waiters_.equal_range(user); at != end; ++at) {
    if (at->second->place == place) at->second->fulfiller.fulfill(Refusal(why));
  }
}

// ---- Following the list

Task<void> KnownBans::Follow() {
  LogThrottle warnings{1, absl::Minutes(1)};
  for (absl::Time forget_at = absl::InfinitePast();;) {
    auto woken = kj::newPromiseAndFulfiller<void>();  // Before the look, so that no news is missed.
    wake_ = kj::mv(woken.fulfiller);
    const SharedMap map = hooks_.map();
    bool succeeded = map != nullptr;
    if (map != nullptr && !HasBanList(*map)) {
      until_.clear();
      removals_.clear();
      mark_.reset();
      listening_.reset();
      SetLoaded();
    } else if (map != nullptr) {
      if (!listening_) listening_.emplace(Listen());
      auto reading = ReadChanges().AsPromise();
      const auto read = co_await Settled(reading);
      succeeded = read.ok();
      if (!succeeded && warnings.Admit(host_.clock().Now())) {
        host_.log().Warning(loaded_ ? "the list of bans cannot be read, so its last copy counts"
                                    : "the list of bans cannot be read, so no user is let in",
                            {{"error", Words(read.error())}});
      }
    }
    if (const absl::Time now = ClusterClock::Of(host_).Now(); now >= forget_at) {
      absl::erase_if(until_, [now](const auto& ban) { return ban.second <= now; });
      forget_at = now + kForgetEndedBansEvery;
    }
    auto pause = host_.timer()
                     .afterDelay(ToKj(succeeded ? kLookAtBansEvery : kLookAtBansAgain))
                     .exclusiveJoin(kj::mv(woken.promise));
    co_await pause;
  }
}

// The first answer comes at once, and says where the topic's log ends.
Task<void> KnownBans::Listen() {
  const ActorId topic{capnp::typeId<schema::Topic>(),
                      NamedKey("topic", kBanListKey, capnp::typeId<schema::BanNews>())};
  TopicReader reader(host_, Share(origin_), topic, {{kReadByNode, "true"}});
  for (TopicPlace place;;) {
    auto awaited = reader.Await(place);
    const TopicPage page = co_await awaited;
    place = page.span.end();
    wake_->fulfill();
  }
}

// The list may change between two pages. ReadChanges() makes up for that, because it goes on from
// the mark of the first page. The old copy counts until the new one is whole.
Task<void> KnownBans::ReadAll() {
  absl::flat_hash_map<std::string, absl::Time> until;
  std::optional<Mark> mark;
  for (int list = 0; list < 2; ++list) {  // The bans, and then the revoked tokens.
    std::string last;
    for (bool more = true; more;) {
      auto request = BanListAt(origin_).listRequest();
      request.setAfter({last.c_str(), last.size()});
      request.setRevoked(list == 1);
      kj::Promise<capnp::Response<schema::BanList::ListResults>> asked = request.send();
      const auto page = co_await asked;
      if (!mark) mark = {page.getNewest().getNumber(), page.getNewest().getNonce()};
      for (const auto ban : page.getBans()) {
        last =
            BanEntryName(plain::Bytes::Read(ban.getUser()), plain::Bytes::Read(ban.getTokenId()));
        until.emplace(last, plain::Time::Read(ban.getUntil()));
      }
      more = page.getMore();
    }
  }
  auto reading = ReadRemovals();
  Removals removals = co_await reading;
  until_ = std::move(until);
  const Removals before = std::exchange(removals_, std::move(removals));
  mark_ = mark;
  for (const auto& [user, waiter] : waiters_) {
    EndIfListed(user, *waiter);
    const uint64_t kick = waiter->place ? NonceIn(removals_, *waiter->place) : 0;
    if (kick != 0 && kick != NonceIn(before, *waiter->place))
      waiter->fulfiller.fulfill(KickRefusal(user));
  }
}

Task<KnownBans::Removals> KnownBans::ReadRemovals() {
  Removals removals;
  uint64_t from = 0;
  for (bool more = true; more;) {
    auto request = BanListAt(origin_).removalsRequest();
    request.setFrom(from);
    kj::Promise<capnp::Response<schema::BanList::RemovalsResults>> asked = request.send();
    auto page = co_await Settled(asked);
    // A node of 1.0.0-rc.1 keeps none, and must not close the port.
    if (!page.ok() && page.error().getType() == kj::Exception::Type::UNIMPLEMENTED) break;
    if (!page.ok()) co_await Fail(kj::mv(page.error()));
    for (const auto removal : page.value().getRemovals()) {
      removals[removal.getName()] = removal.getNonce();
      from = removal.getName() + 1;
    }
    more = page.value().getMore();
  }
  co_return removals;
}

Task<void> KnownBans::ReadChanges() {
  for (bool more = true; more;) {
    if (!mark_) co_await ReadAll();
    auto request = BanListAt(origin_).changesRequest();
    request.getAfter().setNumber(mark_->number);
    request.getAfter().setNonce(mark_->nonce);
    kj::Promise<capnp::Response<schema::BanList::ChangesResults>> asked = request.send();
    const auto page = co_await asked;
    for (const auto change : page.getChanges()) Apply(change);
    if (!page.getKnown()) mark_.reset();
    more = page.getMore() || !page.getKnown();
  }
  SetLoaded();
}

void KnownBans::Apply(schema::BanChange::Reader change) {
  const std::string user = plain::Bytes::Read(change.getUser());
  mark_ = {change.getMark().getNumber(), change.getMark().getNonce()};
  if (change.getForgetsRemovals()) removals_ = {{kRemovalOfAll, mark_->nonce}};
  const std::vector<uint64_t> removals = RemovalsIn(change);
  for (const uint64_t name : removals) removals_[name] = mark_->nonce;
  switch (change.getKind()) {
    case schema::BanChange::Kind::BAN:
    case schema::BanChange::Kind::REVOKE:
      until_[BanEntryName(user, plain::Bytes::Read(change.getTokenId()))] =
          plain::Time::Read(change.getUntil());
      for (auto [at, end] = waiters_.equal_range(user); at != end; ++at)
        EndIfListed(user, *at->second);
      break;
    case schema::BanChange::Kind::UNBAN:
      until_.erase(user);
      break;
    case schema::BanChange::Kind::KICK:
      for (const uint64_t place : removals) End(user, place, KickRefusal(user));
      break;
    case schema::BanChange::Kind::LAPSE:
      break;
    case schema::BanChange::Kind::DISCONNECT:
      hooks_.on_disconnect(user);
      End(user, std::nullopt,
          {PublicReason::kExpiredToken,
           "the token has expired early: the service wants a new one"});
      break;
  }
}

void KnownBans::SetLoaded() {
  if (std::exchange(loaded_, true)) return;
  load_.fulfiller->fulfill();
  hooks_.on_loaded();
}

}  // namespace troupe
