// WatchPart: knows which actors and nodes an actor watches, and which other actors watch it. Tells
// these watchers when the actor ends, and starts the turns of notices (docs/protocol.md P6.16).
//
// To begin or end a watch, an actor tells the watched one. Such calls run between turns.
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/module_context.h"
#include "troupe/actors/names/child_key.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/wire_id.h"
#include "troupe/watches/protocol/shard_watches.h"
#include "troupe/watches/protocol/watch_methods.h"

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

class WatchPart final : public DeepPart {
 public:
  explicit WatchPart(ActorParts& actor)
      : actor_(actor), self_(actor.self), kept_(actor.kept), row_(actor.rows(Watches::kTable)) {}
  static WatchPart& Of(ActorContext& context, std::string_view called) {
    ActorAccess& actor = ModuleContext::Of(context).Access(called);
    actor.Require(ActorAccess::Turn::kFinal, called);
    return static_cast<WatchPart&>(actor.Part(Watches::kTable, "troupe::Watches", called));
  }

  void Watch(const ActorId& target);
  void WatchNode(std::string_view node);
  bool Unwatch(const ActorId& target);

 private:
  WakeTime NextWake() const override {
    return row_.Get().HasDue() ? WakeTime::AtOnce() : WakeTime();
  }
  // A watch stands for the work that OnNotice() will do. Being watched is no work.
  bool HasOpenWork() const override {
    return !row_.Get().empty() && !row_.Get().snapshot()->watched.empty();
  }
  void Wake(absl::Time, std::optional<std::string_view> cut) override;
  void OnTurnEnd(Next next) override;
  Names names() const override { return {"a notice", "OnNotice"}; }
  void OnErase() override;
  Payload Handle(InboundCall& call) override;
  void BetweenTurns() override;
  void OnEnd(ActorEnd end, const std::string& why) override {
    TellWatchers(end == ActorEnd::kStopped ? Notice::Why::kStopped : Notice::Why::kSuspended, why);
  }

  template <typename Edit>
  void Change(Edit edit) {
    WatchTable table = row_.Get();
    table.MoveTo(self_.worker.map());
    edit(table);
    table.MoveTo(self_.worker.map());  // A new table learns its cluster.
    if (table.snapshot() != row_.Get().snapshot()) row_.Set(std::move(table));
  }
  // Returns false for the watch whose OnNotice() runs: it is still listed, but about to be removed.
  bool IsWatched(const ActorId& target) const {
    const Watched* present = row_.Get().Find(target);
    return present != nullptr && !(is_serving_ && present->id == served_);
  }
  void Add(Watched watch);
  void AddWatcher(const ActorCall& caller, Id128 watch);
  void TellWatched(const ActorId& target, uint16_t method, Id128 watch) {
    kept_.TellPart(target, method, WatchMessage(watch));
  }
  void TellWatchers(Notice::Why why, const std::string& text);

  ActorParts& actor_;
  ActorSelf& self_;
  KeptState& kept_;
  HeadRow<WatchTable> row_;
  Id128 served_;                           // The watch of the last notice.
  bool is_serving_ = false;                // That notice still runs.
  std::shared_ptr<ActiveWatches> minded_;  // What was last compared with a map.
};

// ---- What the actor's own turns ask for

void WatchPart::Watch(const ActorId& target) {
  if (target.type == 0 || IsObserverKey(target.key) || IsPoolKey(target.key) ||
      IsChildKey(target.key)) {
    Throw(Failed(
        absl::StrCat("actor ", self_.Name(), " cannot watch ",
                     target.type == 0 ? "a ref that refers to nobody" : self_.worker.NameOf(target),
                     ": only actors can be watched; a call to an observer that has ended fails "
                     "with DISCONNECTED")));
  }
  if (target.key.size() > kKeyBytesMax) {
    Throw(Failed(absl::StrCat("actor ", self_.Name(), " cannot watch a key of more than ",
                              kKeyBytesMax, " bytes")));
  }
  if (IsWatched(target)) return;
  Watched watch;
  watch.target = target;
  const Id128 id = watch.id = kept_.Frame().TakeId(target, kActivationInterface, kWatchMethod);
  watch.shard = ShardOf(target, self_.worker.map());
  watch.since = self_.worker.map().shards[watch.shard].lineage;
  Add(std::move(watch));
  TellWatched(target, kWatchMethod, id);
}

void WatchPart::WatchNode(std::string_view node) {
  if (node.empty() || node.size() > kKeyBytesMax) {
    Throw(Failed(absl::StrCat("actor ", self_.Name(), " cannot watch a node with a name of ",
                              node.size(), " bytes, expected 1 to ", kKeyBytesMax)));
  }
  Watched watch;
  watch.target.key = std::string(node);
  if (IsWatched(watch.target)) return;
  watch.id = kept_.Frame().TakeId(watch.target, kActivationInterface, kWatchMethod);
  if (const NodeEntry* entry = self_.worker.map().FindNode(node)) watch.since = entry->boot;
  Add(std::move(watch));
}

void WatchPart::Add(Watched watch) {
  Change([&](WatchTable& table) {
    const absl::Status set = table.Watch(std::move(watch));
    if (set.ok()) return;
    Throw(Failed(absl::StrCat("actor ", self_.Name(), ": ", set.message())));
  });
}

bool WatchPart::Unwatch(const ActorId& target) {
  std::optional<Watched> was;
  Change([&](WatchTable& table) { was = table.Unwatch(target); });
  if (was && !was->is_node() && !was->ended) TellWatched(target, kUnwatchMethod, was->id);
  return was.has_value();
}

// ---- Calls by which other actors begin or end watches, and notices

Payload WatchPart::Handle(InboundCall& call) {
  IncomingMessage params(call.params(), {});
  const auto* caller = std::get_if<ActorCall>(&call.header().id);
  const uint16_t method = call.header().method_id;
  if (method == kNoticeMethod) {
    auto notice = params.root().getAs<wire::NoticeParams>();
    auto why = static_cast<Notice::Why>(notice.getWhy());
    if (why > Notice::Why::kRefused) why = Notice::Why::kErased;
    Id128 id = ReadId(notice.getId());
    const auto text = notice.getText();
    Change([&](WatchTable& table) { table.End(id, why, {text.begin(), text.size()}); });
    return EmptyResults();
  }
  if (caller == nullptr) {
    Throw(Failed("only an actor can watch an actor"));
  }
  const Id128 id = ReadId(params.root().getAs<wire::WatchParams>().getId());
  if (method == kUnwatchMethod) {
    Change([&](WatchTable& table) { table.RemoveWatcher({caller->caller, id}); });
  } else if (caller->returned) {
    const std::string_view why = call.header().metadata.Find(kWhyReturned);
    Change([&](WatchTable& table) { table.End(id, Notice::Why::kRefused, why); });
  } else {
    AddWatcher(*caller, id);
  }
  return EmptyResults();
}

void WatchPart::AddWatcher(const ActorCall& caller, Id128 watch) {
  Change([&](WatchTable& table) {
    if (auto added = table.AddWatcher({caller.caller, watch}); !added.ok()) {
      Throw(Failed(absl::StrCat("actor ", self_.Name(), " cannot be watched: ", added.message())));
    }
  });
  if (self_.suspended()) TellWatchers(Notice::Why::kSuspended, self_.supervisor->last_error());
}

// ---- The end of this actor

// Tells all watchers that this actor has ended, and removes them. If a turn is running, these
// notices are part of the turn's changes.
void WatchPart::TellWatchers(Notice::Why why, const std::string& text) {
  if (row_.Get().empty() || row_.Get().snapshot()->watchers.empty()) return;
  std::vector<Watcher> watchers;
  Change([&](WatchTable& table) { watchers = table.TakeWatchers(); });
  const std::string words = NoticeText(text);
  for (const auto& watcher : watchers)
    kept_.TellPart(watcher.actor, kNoticeMethod, NoticeMessage(watcher.id, why, words));
  if (!kept_.open()) actor_.Commit();
}

void WatchPart::OnErase() {
  constexpr size_t kFewWatchers = 16;  // The notices of more take more memory than is freed.
  if (!row_.Get().empty() && row_.Get().snapshot()->watchers.size() > kFewWatchers) {
    if (const std::string why = self_.shard.space.WhyNoMemory(MemoryLevel::kFull); !why.empty())
      Throw(
          Overloaded(absl::StrCat(self_.Name(),
                                  " is not erased, because its many watchers need notices: ", why),
                     ErrorCode::kMemoryFull));
  }
  std::vector<Watched> watched;
  Change([&](WatchTable& table) { watched = table.TakeWatched(); });
  for (const Watched& watch : watched) {
    if (!watch.is_node() && !watch.ended) TellWatched(watch.target, kUnwatchMethod, watch.id);
  }
  TellWatchers(Notice::Why::kErased, absl::StrCat(self_.Name(), " has been erased"));
}

// ---- The end of actors and nodes that this actor watches

void WatchPart::BetweenTurns() {
  if (minded_ != nullptr && std::exchange(minded_->compared, true) &&
      minded_->lists == row_.Get().snapshot())
    return;
  Change([this](WatchTable& table) { table.EndByMap(self_.worker.map()); });
  actor_.Commit();
  if (ShardPart* shard = self_.shard.PartOf(Watches::kTable)) {
    minded_ = static_cast<ShardWatches*>(shard)->Add(self_.id, row_.Get().snapshot());
  }
}

void WatchPart::Wake(absl::Time, std::optional<std::string_view> cut) {
  const WatchTable watches = cut ? WatchTable::Decode(std::string(*cut)) : row_.Get();
  const Watched* due = watches.FindDue();
  if (due == nullptr) return;
  Notice notice{.who = {}, .node = "", .why = *due->ended, .text = due->text};
  if (due->is_node()) {
    notice.node = due->target.key;
  } else {
    notice.who = AnyRef(actor_.origins.OfTurns(), due->target, {});
  }
  served_ = due->id;
  is_serving_ = true;
  const WatchTable alone(std::make_shared<WatchLists>(WatchLists{{*due}, {}}));
  actor_.StartTurn({served_, alone.Encode(), [notice = std::move(notice)](ActorBase& object) {
                      return WithWatches::Notify(object, notice);
                    }});
}

void WatchPart::OnTurnEnd(Next next) {
  if (next == Next::kGoOn) Change([this](WatchTable& table) { table.Remove(served_); });
  is_serving_ = false;
}

}  // namespace

void WatchActor(ActorContext& context, const AnyRef& who) {
  WatchPart::Of(context, "WatchActor()").Watch(who.id());
}

bool UnwatchActor(ActorContext& context, const AnyRef& who) {
  WatchPart& part = WatchPart::Of(context, "UnwatchActor()");
  return who.id().type != 0 && part.Unwatch(who.id());
}

void WatchNode(ActorContext& context, std::string_view node) {
  WatchPart::Of(context, "WatchNode()").WatchNode(node);
}

bool UnwatchNode(ActorContext& context, std::string_view node) {
  return WatchPart::Of(context, "UnwatchNode()").Unwatch({0, std::string(node)});
}

kj::Promise<void> WithWatches::Notify(ActorBase& object, const Notice& notice) {
  if (auto* watching = dynamic_cast<WithWatches*>(&object)) return watching->OnNotice(notice);
  return Failed(absl::StrCat("the actor's class has no OnNotice() for what it watches (",
                             Name(notice.why), "): derive it from troupe::WithWatches, too"));
}

void Watches::AddMethods(FrameworkMethods& methods) const {
  for (const uint16_t id : {kWatchMethod, kUnwatchMethod, kNoticeMethod})
    methods.Add(*this, {id, "a watch"});
}

std::unique_ptr<ActorPart> Watches::MakePart(ActorAccess& actor) const {
  return std::make_unique<WatchPart>(ActorParts::Of(actor));
}

std::shared_ptr<ShardPart> Watches::StartShard(ModuleShard& shard) const {
  return std::make_shared<ShardWatches>(
      shard, kTable, [](const std::string& row) { return WatchTable::Decode(row).snapshot(); });
}

}  // namespace troupe
