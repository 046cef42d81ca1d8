#include "troupe/actors/activation/watching.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/names/child_key.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

Payload WatchMessage(Id128 watch) {
  capnp::MallocMessageBuilder message;
  auto id = message.initRoot<wire::WatchParams>().initId();
  id.setHi(watch.hi);
  id.setLo(watch.lo);
  return Payload::Of(message);
}

Payload NoticeMessage(Id128 watch, Notice::Why why, const std::string& text) {
  capnp::MallocMessageBuilder message;
  auto notice = message.initRoot<wire::NoticeParams>();
  notice.initId().setHi(watch.hi);
  notice.getId().setLo(watch.lo);
  notice.setWhy(static_cast<uint8_t>(why));
  notice.setText(kj::StringPtr(text.c_str(), text.size()));
  return Payload::Of(message);
}

Id128 IdIn(wire::Id128::Reader in) { return {in.getHi(), in.getLo()}; }

}  // namespace

// ---- What the actor's own turns ask for

void Watching::Watch(const AnyRef& who) {
  kept_.RequireTurnThatGoesOn("Watch()");
  kept_.RequireNoTransaction("Watch()");
  const ActorId& target = who.id();
  if (target.type == 0 || IsObserverKey(target.key) || IsPoolKey(target.key) ||
      IsChildKey(target.key)) {
    kj::throwFatalException(Failed(
        absl::StrCat("actor ", self_.Name(), " cannot watch ",
                     target.type == 0 ? "a ref that refers to nobody" : self_.worker.NameOf(target),
                     ": only actors can be watched; a call to an observer that has ended fails "
                     "with DISCONNECTED")));
  }
  // Do nothing if the target is already watched. The exception is a call from the OnNotice() of
  // that very watch: the old watch is still listed but about to be removed, so start a new one.
  const auto* present = kept_.watches.Find(target);
  if (present != nullptr && present->id != kept_.turn->watch) return;
  Watched watch;
  watch.target = target;
  watch.id = kept_.Frame().NextId(target, kActivationInterface, kWatchMethod);
  const Id128 id = watch.id;
  const auto before = kept_.watches.snapshot();
  if (auto set = kept_.watches.Watch(std::move(watch)); !set.ok()) {
    kj::throwFatalException(Failed(absl::StrCat("actor ", self_.Name(), ": ", set.message())));
  }
  KJ_ON_SCOPE_FAILURE(kept_.watches = WatchTable(before));
  TellWatched(target, kWatchMethod, id);
}

bool Watching::Unwatch(const AnyRef& who) {
  kept_.RequireTurnThatGoesOn("Unwatch()");
  kept_.RequireNoTransaction("Unwatch()");
  const auto was = who.id().type == 0 ? std::nullopt : kept_.watches.Unwatch(who.id());
  if (!was) return false;
  if (!was->ended) TellWatched(was->target, kUnwatchMethod, was->id);
  return true;
}

void Watching::TellWatched(const ActorId& target, uint16_t method, Id128 watch) {
  kept_.Tell({{}, target, kActivationInterface, method, {}, WatchMessage(watch)});
}

void Watching::WatchNode(std::string_view node) {
  kept_.RequireTurnThatGoesOn("WatchNode()");
  kept_.RequireNoTransaction("WatchNode()");
  if (node.empty() || node.size() > kKeyBytesMax) {
    kj::throwFatalException(
        Failed(absl::StrCat("actor ", self_.Name(), " cannot watch a node with a name of ",
                            node.size(), " bytes, expected 1 to ", kKeyBytesMax)));
  }
  Watched watch;
  watch.target.key = std::string(node);
  const auto* present = kept_.watches.Find(watch.target);
  if (present != nullptr && present->id != kept_.turn->watch) return;
  watch.id = kept_.Frame().TakeId(watch.target, kActivationInterface, kWatchMethod);
  const auto* entry = self_.worker.map().FindNode(node);
  if (entry != nullptr) watch.since = entry->boot;
  if (auto set = kept_.watches.Watch(std::move(watch)); !set.ok()) {
    kj::throwFatalException(Failed(absl::StrCat("actor ", self_.Name(), ": ", set.message())));
  }
}

bool Watching::UnwatchNode(std::string_view node) {
  kept_.RequireTurnThatGoesOn("UnwatchNode()");
  kept_.RequireNoTransaction("UnwatchNode()");
  return kept_.watches.Unwatch({0, std::string(node)}).has_value();
}

// ---- Calls by which other actors begin or end watches, and notices

// Handles the waiting messages of other actors: requests to begin or end a watch, and notices that
// a watched actor has ended. This never happens within a turn, because a failure of the turn would
// undo the changes that the messages have made.
void Watching::RunCalls() {
  while (!self_.stopped && !waiting_.empty()) {
    auto call = kj::mv(waiting_.front());
    waiting_.pop_front();
    if (!calls_.WaitedInVain(call, self_.Now())) Run(kj::mv(call));
  }
}

void Watching::Run(kj::Own<InboundCall> call) {
  const auto& id = call->header().id;
  const uint64_t hash = calls_.HashOf(id);
  kept_.records.AdvanceFloor(self_.Now(), id, self_.mutations);
  CallOutcome outcome;
  auto failure = kj::runCatchingExceptions([&] { outcome.emplace<Payload>(Take(*call)); });
  bool again = false;
  KJ_IF_MAYBE (e, failure) {
    again = e->getType() != kj::Exception::Type::FAILED;
    outcome.emplace<kj::Exception>(kj::mv(*e));
  }
  using Recorded = CallBook::Recorded;
  calls_.Answer(kj::mv(call), hash, std::move(outcome), again ? Recorded::kNo : Recorded::kYes);
}

Payload Watching::Take(const InboundCall& call) {
  IncomingMessage params(call.params(), {});
  const auto* caller = std::get_if<ActorCall>(&call.header().id);
  const uint16_t method = call.header().method_id;
  if (method == kNoticeMethod) {
    auto notice = params.root().getAs<wire::NoticeParams>();
    auto why = static_cast<Notice::Why>(notice.getWhy());
    if (why > Notice::Why::kRefused) why = Notice::Why::kErased;
    Id128 id = IdIn(notice.getId());
    if (self_.mutations.any_watch_ends && caller != nullptr) {
      if (const auto* watch = kept_.watches.Find(caller->caller)) id = watch->id;
    }
    const auto text = notice.getText();
    kept_.unsent.watches |= kept_.watches.End(id, why, std::string_view(text.begin(), text.size()));
    return EmptyResults();
  }
  if (caller == nullptr) {
    kj::throwFatalException(Failed("only an actor can watch an actor"));
  }
  const Id128 id = IdIn(params.root().getAs<wire::WatchParams>().getId());
  if (method == kUnwatchMethod) {
    kept_.watches.RemoveWatcher({caller->caller, id});
    kept_.unsent.watches = true;
    return EmptyResults();
  }
  AddWatcher(*caller, id);
  capnp::MallocMessageBuilder message;
  auto results = message.initRoot<wire::WatchResults>();
  results.setShard(ShardOf(self_.id, self_.worker.map()));
  results.setLineage(self_.shard.lineage());
  return Payload::Of(message);
}

void Watching::AddWatcher(const ActorCall& caller, Id128 watch) {
  const auto before = kept_.watches.snapshot();
  if (auto added = kept_.watches.AddWatcher({caller.caller, watch}); !added.ok()) {
    kj::throwFatalException(
        Failed(absl::StrCat("actor ", self_.Name(), " cannot be watched: ", added.message())));
  }
  if (!kept_.outbox.HasRoom(kept_.watches.reserve())) {
    kept_.watches = WatchTable(before);
    kj::throwFatalException(Overloaded(absl::StrCat(
        "actor ", self_.Name(),
        " cannot be watched now: its outbox is full of told calls without an answer")));
  }
  kept_.unsent.watches = true;
  if (self_.suspended()) {
    TellWatchers(Notice::Why::kSuspended, self_.supervisor->last_error());
  }
}

// ---- The end of this actor

void Watching::TellWatchers(Notice::Why why, const std::string& text) {
  const auto watchers = kept_.watches.TakeWatchers();
  if (watchers.empty()) return;
  const std::string words = NoticeText(text);
  const uint64_t turn = kept_.open() ? kept_.turn->number : kept_.next_turn++;
  uint32_t index = kept_.open() ? kept_.turn->told : 0;
  for (const auto& watcher : watchers) {
    // Derive the id of the notice from the id of the watch. That is unique, because each watch gets
    // only one notice.
    const Id128 id = DerivedId(watcher.id, watcher.actor, kActivationInterface, kNoticeMethod, 0);
    auto told = kept_.outbox.Add({{turn, index++},
                                  watcher.actor,
                                  kActivationInterface,
                                  kNoticeMethod,
                                  id,
                                  NoticeMessage(watcher.id, why, words)});
    KJ_ASSERT(told.ok(), "the outbox must have room for all notices",
              std::string(told.message()).c_str());
  }
  kept_.has_called = true;
  if (kept_.open()) {
    kept_.turn->told = index;
    return;  // The notices are saved and sent when the turn ends.
  }
  kept_.unsent.watches = kept_.unsent.outbox = true;
  kept_.MarkDirty();
  sender_.Proceed();
}

void Watching::TellOfErasure() {
  for (const auto& watch : kept_.watches.TakeWatched()) {
    if (!watch.is_node() && !watch.ended) TellWatched(watch.target, kUnwatchMethod, watch.id);
  }
  TellWatchers(Notice::Why::kErased, absl::StrCat(self_.Name(), " has been erased"));
}

// ---- The end of actors and nodes that this actor watches

// Takes the answer of an actor that this actor wants to watch. OnForgotten() later stores the
// answer, in the same change that removes the call from the outbox.
void Watching::OnAnswer(const Told& told, const CallOutcome& outcome) {
  if (told.interface_id != kActivationInterface || told.method_id != kWatchMethod) return;
  IncomingMessage params(told.params, {});
  const Id128 id = IdIn(params.root().getAs<wire::WatchParams>().getId());
  if (const auto* results = std::get_if<Payload>(&outcome)) {
    if (results->empty()) return;
    IncomingMessage message(*results, {});
    auto answer = message.root().getAs<wire::WatchResults>();
    answers_.push_back([this, id, shard = answer.getShard(), lineage = answer.getLineage()] {
      kept_.watches.Registered(id, shard, lineage);
      kept_.unsent.watches = true;
    });
    return;
  }
  const auto why = IsInVain(told) ? Notice::Why::kStateLost : Notice::Why::kRefused;
  answers_.push_back([this, id, why, words = Words(std::get<kj::Exception>(outcome))] {
    kept_.unsent.watches |= kept_.watches.End(id, why, words);
  });
}

void Watching::OnForgotten() {
  for (auto& answer : std::exchange(answers_, {})) answer();
}

// Returns true if retrying `told` is pointless: it asks to watch an actor whose shard is lost. The
// watcher then gets its notice at once, instead of waiting until an operator recovers the shard.
bool Watching::IsInVain(const Told& told) const {
  if (told.interface_id != kActivationInterface || told.method_id != kWatchMethod) return false;
  const ClusterState& map = self_.worker.map();
  return map.shards[ShardOf(told.target, map)].state == ShardState::kLost;
}

bool Watching::LookForEnds() {
  if (std::exchange(map_moved_, false) || kept_.watches.snapshot() != compared_) {
    if (kept_.watches.EndByMap(self_.worker.map())) {
      kept_.unsent.watches = true;
      kept_.MarkDirty();
    }
    compared_ = kept_.watches.snapshot();
    self_.shard.SetWatches(self_.id, compared_);
  }
  return kept_.watches.HasDue();
}

std::optional<Watching::DueNotice> Watching::NextNotice(kj::Own<CallOrigin> origin) const {
  const auto* due = kept_.watches.FindDue();
  if (due == nullptr) return std::nullopt;
  DueNotice out;
  if (due->is_node()) {
    out.notice.node = due->target.key;
  } else {
    out.notice.who = AnyRef(kj::mv(origin), due->target, {});
  }
  out.notice.why = *due->ended;
  out.notice.text = due->text;
  out.watch = due->id;
  return out;
}

}  // namespace troupe
