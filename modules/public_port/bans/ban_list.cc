#include "troupe/public_port/ban_list.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "capnp/message.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/calls/values.h"
#include "troupe/patterns/topic.h"
#include "troupe/public_port/bans.h"
#include "troupe/public_port/bans/entry_name.h"
#include "troupe/public_port/bans/removals.h"
#include "troupe/public_port/users.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// A worker that is further behind reads the whole list again.
constexpr uint64_t kBanChangesKept = 4096;
// With the longest names and keys, these two keep an answer near 2 MiB.
constexpr size_t kBansPerPage = 4096;
constexpr size_t kBanChangesPerPage = 64;
constexpr int kEndedBansDroppedAtOnce = 16;  // More than a change can add, so they never pile up.
constexpr int64_t kBanNeverEndsMs = INT64_MAX;  // What absl makes of the infinite future.

absl::Time EndOfBan(int64_t ms) {
  return ms == kBanNeverEndsMs ? absl::InfiniteFuture() : absl::FromUnixMillis(ms);
}

void ExpectOfBan(bool holds, const std::string& otherwise) {
  if (!holds) Throw(Failed(otherwise));
}

class BanNewsTopic : AnyTopic {
 public:
  explicit BanNewsTopic(ActorContext& context)
      : AnyTopic(ModuleContext::Of(context).Origin(), &context, capnp::typeId<schema::BanNews>(),
                 kBanListKey) {}

  // The message leaves when this turn is replicated.
  void TellChanged() const {
    OutgoingMessage params;
    params.root().initAs<schema::BanNews::ChangedParams>();
    auto recorder = kj::refcounted<Recorder>();
    recorder->messages.push_back({capnp::typeId<schema::BanNews>(), 0, params.Take()});
    Tell(*recorder);
  }
};

}  // namespace

kj::Promise<void> BanList::ban(BanContext call) {
  const std::string user = plain::Bytes::Read(call.getParams().getUser());
  auto asked = call.getParams().getDuration();
  const absl::Duration duration =
      asked.isSome() ? plain::Duration::Read(asked.getSome()) : absl::InfiniteDuration();
  ExpectOfBan(duration > absl::ZeroDuration(),
              "expected a positive duration for a ban, or none for a ban without an end");
  const int64_t until_ms = absl::ToUnixMillis(context().Now() + duration);
  Announce(schema::BanChange::Kind::BAN, user, [until_ms](schema::BanChange::Builder change) {
    plain::Time::Write(EndOfBan(until_ms), change.initUntil());
  });
  bans_.Put(user, until_ms);
  ExpectOfBan(bans_.until.size() <= kBansMax,
              absl::StrCat("at most ", kBansMax, " users can be banned at once: lift older bans"));
  return kj::READY_NOW;
}

kj::Promise<void> BanList::unban(UnbanContext call) {
  const std::string user = plain::Bytes::Read(call.getParams().getUser());
  Announce(schema::BanChange::Kind::UNBAN, user, [](schema::BanChange::Builder) {});
  bans_.Drop(user);
  return kj::READY_NOW;
}

kj::Promise<void> BanList::revoke(RevokeContext call) {
  const std::string user = plain::Bytes::Read(call.getParams().getUser());
  const std::string id = plain::Bytes::Read(call.getParams().getTokenId());
  const absl::Duration duration = plain::Duration::Read(call.getParams().getDuration());
  ExpectOfBan(!id.empty() && id.size() <= kTokenIdBytesMax && id.find(kBeforeTokenId) == id.npos,
              absl::StrCat("expected the token's claim jti, one line of 1 to ", kTokenIdBytesMax,
                           " bytes: a token without it cannot be revoked"));
  ExpectOfBan(duration > absl::ZeroDuration(),
              "expected a positive duration for which the token is still valid");
  const std::string name = BanEntryName(user, id);
  // A second revocation must not bring the token back sooner.
  const int64_t until_ms = std::max(absl::ToUnixMillis(context().Now() + duration),
                                    revoked_.until.Get(name).value_or(0));
  Announce(schema::BanChange::Kind::REVOKE, user, [&](schema::BanChange::Builder change) {
    change.setTokenId({id.c_str(), id.size()});
    plain::Time::Write(EndOfBan(until_ms), change.initUntil());
  });
  revoked_.Put(name, until_ms);
  ExpectOfBan(revoked_.until.size() <= kRevokedTokensMax,
              absl::StrCat("at most ", kRevokedTokensMax,
                           " tokens can be revoked at once: let tokens expire sooner"));
  return kj::READY_NOW;
}

kj::Promise<void> BanList::kick(KickContext call) {
  const auto places = call.getParams().getPlaces();
  ExpectOfBan(
      places.size() >= 1 && places.size() <= kKickPlacesMax,
      absl::StrCat("expected 1 to ", kKickPlacesMax, " actors or topics to kick a user from"));
  const std::string user = plain::Bytes::Read(call.getParams().getUser());
  Announce(schema::BanChange::Kind::KICK, user, [&places](schema::BanChange::Builder change) {
    auto out = change.initPlaces(places.size());
    for (unsigned i = 0; i < places.size(); ++i) {
      const ActorId place = ReadActor(places[i]);
      ExpectOfBan(place.key.size() <= kKeyBytesMax,
                  absl::StrCat("the key of an actor has at most ", kKeyBytesMax, " bytes"));
      WriteActor(place, out[i]);
    }
  });
  return kj::READY_NOW;
}

kj::Promise<void> BanList::disconnect(DisconnectContext call) {
  Announce(schema::BanChange::Kind::DISCONNECT, plain::Bytes::Read(call.getParams().getUser()),
           [](schema::BanChange::Builder) {});
  return kj::READY_NOW;
}

kj::Promise<void> BanList::lapse(LapseContext call) {
  const uint64_t removal = call.getParams().getRemoval();
  Announce(schema::BanChange::Kind::LAPSE, plain::Bytes::Read(call.getParams().getUser()),
           [removal](schema::BanChange::Builder change) { change.setRemoval(removal); });
  return kj::READY_NOW;
}

kj::Promise<void> BanList::bannedUntil(BannedUntilContext call) {
  const auto until_ms = bans_.until.Get(plain::Bytes::Read(call.getParams().getUser()));
  auto out = call.getResults().initUntil();
  if (until_ms && EndOfBan(*until_ms) > context().Now())
    plain::Time::Write(EndOfBan(*until_ms), out.initSome());
  return kj::READY_NOW;
}

kj::Promise<void> BanList::list(ListContext call) {
  const std::string after = plain::Bytes::Read(call.getParams().getAfter());
  const absl::Time now = context().Now();
  auto out = call.getResults();
  std::vector<std::pair<std::string, absl::Time>> page;
  const bool of_tokens = call.getParams().getRevoked();
  for (const auto& [name, until_ms] : (of_tokens ? revoked_ : bans_).until.From(after)) {
    if (name == after || EndOfBan(until_ms) <= now) continue;
    out.setMore(page.size() == kBansPerPage);
    if (out.getMore()) break;
    page.emplace_back(name, EndOfBan(until_ms));
  }
  auto bans = out.initBans(static_cast<unsigned>(page.size()));
  for (unsigned i = 0; i < bans.size(); ++i) {
    const auto& [name, until] = page[i];
    const std::string user = of_tokens ? name.substr(0, name.rfind(kBeforeTokenId)) : name;
    bans[i].setUser({user.c_str(), user.size()});
    if (of_tokens) {
      const std::string id = name.substr(user.size() + 1);
      bans[i].setTokenId({id.c_str(), id.size()});
    }
    plain::Time::Write(until, bans[i].initUntil());
  }
  WriteNewest(out.initNewest());
  return kj::READY_NOW;
}

kj::Promise<void> BanList::removals(RemovalsContext call) {
  auto out = call.getResults();
  std::vector<std::pair<uint64_t, uint64_t>> page;
  for (const auto& [name, nonce] : removals_.From(call.getParams().getFrom())) {
    out.setMore(page.size() == kBansPerPage);
    if (out.getMore()) break;
    page.emplace_back(name, nonce);
  }
  auto list = out.initRemovals(static_cast<unsigned>(page.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    list[i].setName(page[i].first);
    list[i].setNonce(page[i].second);
  }
  return kj::READY_NOW;
}

kj::Promise<void> BanList::changes(ChangesContext call) {
  const schema::BanMark::Reader after = call.getParams().getAfter();
  auto out = call.getResults();
  out.setKnown(Knows(after));
  if (!out.getKnown()) return kj::READY_NOW;
  std::vector<capnp::Response<schema::BanChange>> page;
  for (auto entry : changes_.From(after.getNumber() + 1)) {
    out.setMore(page.size() == kBanChangesPerPage);
    if (out.getMore()) break;
    page.push_back(kj::mv(entry.value));
  }
  auto list = out.initChanges(static_cast<unsigned>(page.size()));
  for (unsigned i = 0; i < list.size(); ++i) list.setWithCaveats(i, page[i]);
  return kj::READY_NOW;
}

// Adds a change to the log, and wakes the workers.
void BanList::Announce(schema::BanChange::Kind kind, const std::string& user,
                       kj::FunctionParam<void(schema::BanChange::Builder)> add_details) {
  ExpectOfBan(context().key() == kBanListKey,
              absl::StrCat("the nodes follow only the list BanList/", kBanListKey));
  ExpectOfBan(!user.empty() && user.size() <= kUserNameBytesMax,
              absl::StrCat("expected a user name of 1 to ", kUserNameBytesMax, " bytes"));
  capnp::MallocMessageBuilder message;
  auto change = message.initRoot<schema::BanChange>();
  change.setKind(kind);
  change.setUser({user.c_str(), user.size()});
  add_details(change);
  auto mark = change.initMark();
  WriteNewest(mark);
  const uint64_t number = mark.getNumber() + 1;
  mark.setNumber(number);
  mark.setNonce(context().Random());
  NoteRemovals(change);
  changes_.Put(number, change);
  if (number > kBanChangesKept) changes_.Erase(number - kBanChangesKept);
  BanNewsTopic(context()).TellChanged();
  bans_.DropEnded(context().Now());
  revoked_.DropEnded(context().Now());
}

// A kick must never fail for lack of room, and no removal may be forgotten while a place from
// before it is valid. So a full list makes the places of all readers void.
void BanList::NoteRemovals(schema::BanChange::Builder change) {
  const std::vector<uint64_t> names = RemovalsIn(change);
  const uint64_t nonce = change.getMark().getNonce();
  if (removals_.size() + names.size() > kRemovalsMax) {
    change.setForgetsRemovals(true);
    removals_.Clear();
    removals_.Put(kRemovalOfAll, nonce);
  }
  for (const uint64_t name : names) removals_.Put(name, nonce);
}

void BanList::WriteNewest(schema::BanMark::Builder out) const {
  if (changes_.empty()) return;
  const auto newest = *changes_.Descending().begin();
  out.setNumber(newest.key);
  out.setNonce(newest.value.getMark().getNonce());
}

// Returns true if the log has all changes that follow `mark`.
bool BanList::Knows(schema::BanMark::Reader mark) const {
  if (mark.getNumber() == 0) return changes_.empty() || changes_.Contains(1);
  const auto change = changes_.Get(mark.getNumber());
  return change && change->getMark().getNonce() == mark.getNonce();
}

void BanList::Entries::Put(const std::string& name, int64_t until_ms) {
  Drop(name);
  until.Put(name, until_ms);
  if (until_ms != kBanNeverEndsMs) ending.Put({until_ms, name}, 0);
}

void BanList::Entries::Drop(const std::string& name) {
  if (const auto until_ms = until.Get(name)) ending.Erase({*until_ms, name});
  until.Erase(name);
}

// The end of an entry needs no change in the log, because each worker knows it from the start.
void BanList::Entries::DropEnded(absl::Time now) {
  for (int i = 0; i < kEndedBansDroppedAtOnce && !ending.empty(); ++i) {
    const auto [until_ms, name] = (*ending.begin()).key;
    if (EndOfBan(until_ms) > now) return;
    Drop(name);
  }
}

}  // namespace troupe
