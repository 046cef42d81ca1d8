// Encodes and decodes an actor's pending work (Duties), such as reminders and watches, for messages
// between the replicas of a shard (replication.capnp).
#include <algorithm>
#include <utility>

#include "troupe/actors/replication/update_codec.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/wire_id.h"
#include "troupe/rpc/words.h"

namespace troupe::replica_codec {

std::shared_ptr<const std::string> DecodeState(capnp::Data::Reader in) {
  if (in.size() > kStateBytesMax) throw Malformed{absl::StrCat("a state of ", in.size(), " bytes")};
  return std::make_shared<const std::string>(Text(in));
}

namespace {

// ---- Reminders

void EncodeReminders(const ReminderTable::List& from, wire::Reminders::Builder out) {
  auto list = out.initList(Size(from.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    list[i].setName(Bytes(from[i].name));
    list[i].setDue(absl::ToUnixNanos(from[i].due));
    list[i].setEvery(absl::ToInt64Nanoseconds(from[i].every));
    list[i].setCatchUp(static_cast<wire::Reminders::CatchUp>(from[i].catch_up));
    list[i].setSkipped(from[i].skipped);
    list[i].setSetBy(from[i].set_by);
    list[i].setReckoned(absl::ToUnixNanos(from[i].reckoned));
  }
}

ReminderTable::Snapshot DecodeReminders(wire::Reminders::Reader in) {
  CheckLength(in.getList(), kRemindersMax, "reminders");
  ReminderTable::List out;
  for (auto reminder : in.getList()) {
    if (reminder.getName().size() > kReminderNameBytesMax) {
      throw Malformed{absl::StrCat("a reminder's name of ", reminder.getName().size(), " bytes")};
    }
    if (reminder.getCatchUp() > wire::Reminders::CatchUp::ALL || reminder.getEvery() < 0) {
      throw Malformed{"a reminder of an unknown kind"};
    }
    out.push_back({Text(reminder.getName()), absl::FromUnixNanos(reminder.getDue()),
                   absl::Nanoseconds(reminder.getEvery()),
                   static_cast<CatchUp>(reminder.getCatchUp()), reminder.getSkipped(),
                   reminder.getSetBy(), absl::FromUnixNanos(reminder.getReckoned())});
  }
  return std::make_shared<const ReminderTable::List>(std::move(out));
}

// ---- Outboxes

void EncodeOutbox(const OutboxChanges& from, wire::Outbox::Builder out) {
  auto added = out.initAdded(Size(from.added.size()));
  for (unsigned i = 0; i < added.size(); ++i) {
    const Told& told = *from.added[i];
    SetActor(told.target, added[i]);
    auto number = added[i].initNumber();
    number.setTurn(told.number.turn);
    number.setIndex(told.number.index);
    added[i].setInterface(told.interface_id);
    added[i].setMethod(told.method_id);
    added[i].setIdHi(told.id.hi);
    added[i].setIdLo(told.id.lo);
    added[i].setParams(told.params.words().asBytes());
    if (!told.metadata.empty()) {
      EncodeMetadata(told.metadata, added[i].initMetadata(Size(told.metadata.entries().size())));
    }
  }
  auto done = out.initDone(Size(from.done.size()));
  for (unsigned i = 0; i < done.size(); ++i) {
    done[i].setTurn(from.done[i].turn);
    done[i].setIndex(from.done[i].index);
  }
}

CallMetadata MetadataOf(wire::Outbox::Told::Reader in) {
  if (!in.hasMetadata()) return {};
  CallMetadata out;
  auto failure = kj::runCatchingExceptions([&] { out = DecodeMetadata(in.getMetadata()); });
  if (failure != nullptr) throw Malformed{"metadata of a told call"};
  return out;
}

std::shared_ptr<const OutboxChanges> DecodeOutbox(wire::Outbox::Reader in) {
  CheckLength(in.getAdded(), kOutboxMax, "calls that were told");
  CheckLength(in.getDone(), kOutboxMax, "calls that were told and answered");
  auto out = std::make_shared<OutboxChanges>();
  for (auto told : in.getAdded()) {
    const auto params = told.getParams();
    if (params.size() > kOutboxBytesMax || params.size() % sizeof(capnp::word) != 0) {
      throw Malformed{absl::StrCat("parameters of a told call of ", params.size(), " bytes")};
    }
    const ToldNumber number{told.getNumber().getTurn(), told.getNumber().getIndex()};
    if (!out->added.empty() && number <= out->added.back()->number) {
      throw Malformed{"told calls out of their order"};
    }
    out->added.push_back(std::make_shared<const Told>(Told{
        number, GetActor(told), told.getInterface(), told.getMethod(),
        Id128{told.getIdHi(), told.getIdLo()}, Payload::Own(CopyWords(params)), MetadataOf(told)}));
  }
  for (auto done : in.getDone()) out->done.push_back({done.getTurn(), done.getIndex()});
  if (!std::ranges::is_sorted(out->done)) throw Malformed{"answered calls out of their order"};
  return out;
}

// ---- Watches

void EncodeWatches(const WatchLists& from, wire::Watches::Builder out) {
  auto watched = out.initWatched(Size(from.watched.size()));
  for (unsigned i = 0; i < watched.size(); ++i) {
    const Watched& watch = from.watched[i];
    SetActor(watch.target, watched[i]);
    watched[i].setIdHi(watch.id.hi);
    watched[i].setIdLo(watch.id.lo);
    watched[i].setShard(watch.shard);
    watched[i].setSince(watch.since);
    if (watch.ended) watched[i].setEnded(static_cast<uint8_t>(1 + static_cast<int>(*watch.ended)));
    if (!watch.text.empty()) watched[i].setText(Bytes(watch.text));
  }
  auto watchers = out.initWatchers(Size(from.watchers.size()));
  for (unsigned i = 0; i < watchers.size(); ++i) {
    SetActor(from.watchers[i].actor, watchers[i]);
    watchers[i].setIdHi(from.watchers[i].id.hi);
    watchers[i].setIdLo(from.watchers[i].id.lo);
  }
}

WatchSnapshot DecodeWatches(wire::Watches::Reader in) {
  CheckLength(in.getWatched(), kWatchedMax, "watched");
  CheckLength(in.getWatchers(), kWatchersMax, "watchers");
  WatchLists out;
  for (auto watch : in.getWatched()) {
    const unsigned ended = watch.getEnded();
    if (ended > 1 + static_cast<unsigned>(Notice::Why::kRefused) ||
        watch.getText().size() > kNoticeTextMax) {
      throw Malformed{"a notice of an unknown kind"};
    }
    auto& to = out.watched.emplace_back();
    to.target = GetActor(watch);
    to.id = {watch.getIdHi(), watch.getIdLo()};
    to.shard = watch.getShard();
    to.since = watch.getSince();
    if (ended > 0) to.ended = static_cast<Notice::Why>(ended - 1);
    to.text = Text(watch.getText());
  }
  for (auto watcher : in.getWatchers()) {
    out.watchers.push_back({GetActor(watcher), {watcher.getIdHi(), watcher.getIdLo()}});
  }
  const bool sorted = std::ranges::is_sorted(out.watched, {}, &Watched::target) &&
                      std::ranges::is_sorted(out.watchers, {}, &Watcher::actor);
  if (!sorted) throw Malformed{"watches out of their order"};
  return std::make_shared<const WatchLists>(std::move(out));
}

// ---- Transaction locks

void EncodeLock(const ActorLock& from, wire::ActorLock::Builder out) {
  WriteId(from.id, out.initId());
  if (!from.holds()) return;
  out.setAge(from.age);
  out.setLimitMs(static_cast<uint32_t>(absl::ToInt64Milliseconds(from.limit)));
  SetActor(from.first, out);
  out.setLineage(from.grant.lineage);
  out.setTurn(from.grant.turn);
  out.setState(Bytes(*from.state));
  if (from.reminders != nullptr) EncodeReminders(*from.reminders, out.initReminders());
  out.setResume(from.resume);
  out.setResumeSince(from.resume_since);
}

SharedActorLock DecodeLock(wire::ActorLock::Reader in) {
  if (ReadId(in.getId()).IsZero()) return NoActorLock();
  auto out = std::make_shared<ActorLock>();
  out->id = ReadId(in.getId());
  out->age = in.getAge();
  out->limit = std::min<absl::Duration>(absl::Milliseconds(in.getLimitMs()), kLockLimitMax);
  out->first = GetActor(in);
  out->grant = {in.getLineage(), in.getTurn()};
  out->state = DecodeState(in.getState());
  if (in.hasReminders()) out->reminders = DecodeReminders(in.getReminders());
  out->resume = in.getResume();
  out->resume_since = in.getResumeSince();
  return out;
}

// ---- Facets

void EncodeFacets(const FacetList& from, wire::Facets::Builder out) {
  auto list = out.initList(Size(from.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    list[i].setSecret(Bytes(from[i].secret));
    auto methods = list[i].initMethods(Size(from[i].methods.size()));
    for (unsigned j = 0; j < methods.size(); ++j) {
      methods[j].setInterface(from[i].methods[j].first);
      methods[j].setMethod(from[i].methods[j].second);
    }
  }
}

FacetSnapshot DecodeFacets(wire::Facets::Reader in) {
  CheckLength(in.getList(), kFacetsMax, "facets");
  FacetList out;
  for (auto facet : in.getList()) {
    auto& to = out.emplace_back(Facet{Text(facet.getSecret()), {}});
    for (auto method : facet.getMethods()) {
      to.methods.emplace_back(method.getInterface(), method.getMethod());
    }
  }
  return std::make_shared<const FacetList>(std::move(out));
}

// ---- Turns that have begun

SharedBegun DecodeTurn(wire::BegunTurn::Reader in, absl::Time now) {
  SharedBegun out;
  auto failure = kj::runCatchingExceptions([&] { out = DecodeBegun(in, now); });
  KJ_IF_MAYBE (e, failure) throw Malformed{Words(*e)};
  return out;
}

}  // namespace

void EncodeDuties(const DutyChanges& from, absl::Time now, wire::Update::Builder out) {
  if (from.reminders != nullptr) EncodeReminders(*from.reminders, out.initReminders());
  if (from.outbox != nullptr) EncodeOutbox(*from.outbox, out.initOutbox());
  if (from.watches != nullptr) EncodeWatches(*from.watches, out.initWatches());
  if (from.lock != nullptr) EncodeLock(*from.lock, out.initLock());
  if (from.begun != nullptr) EncodeBegun(*from.begun, now, out.initBegun());
  if (from.facets != nullptr) EncodeFacets(*from.facets, out.initFacets());
}

DutyChanges DecodeDuties(wire::Update::Reader in, absl::Time now) {
  DutyChanges out;
  if (in.hasReminders()) out.reminders = DecodeReminders(in.getReminders());
  if (in.hasOutbox()) out.outbox = DecodeOutbox(in.getOutbox());
  if (in.hasWatches()) out.watches = DecodeWatches(in.getWatches());
  if (in.hasLock()) out.lock = DecodeLock(in.getLock());
  if (in.hasBegun()) out.begun = DecodeTurn(in.getBegun(), now);
  if (in.hasFacets()) out.facets = DecodeFacets(in.getFacets());
  return out;
}

}  // namespace troupe::replica_codec
