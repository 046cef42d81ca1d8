#include "troupe/patterns/topics/topic_part.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/any_ref.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/calls/wait_method.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/actors/module_context.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/patterns/topics/topic_waits.h"
#include "troupe/patterns/topics/topic_wills.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

std::optional<capnp::InterfaceSchema> LanguageOfTopic(const ActorSelf& topic) {
  const uint64_t id = LanguageInKey(topic.id.key);
  const Registry& registry = topic.worker.registry();
  if (registry.languages().contains(id)) return registry.languages().at(id);
  for (const auto& [type_id, type] : registry.types()) {
    KJ_IF_MAYBE (language, type.interface.findSuperclass(id)) return *language;
  }
  return std::nullopt;
}

}  // namespace

TopicPart::TopicPart(ActorParts& parts)
    : actor(parts),
      language(LanguageOfTopic(parts.self)),
      troubles(ModuleContext::NodeParts{parts.self.host, parts.self.type.extensions}
                   .Find<TopicTroubles>()) {}

TopicPart& TopicPart::Of(ActorContext& topic) {
  return static_cast<TopicPart&>(ModuleContext::Of(topic).Access("Topic").Part(
      Topics::kTable, "troupe::Topics", "a method of Topic"));
}

void TopicPart::End(const TopicSubscriber& subscriber, const char* why) {
  actor.self.host.log().Warning(
      "a subscription has ended",
      {{"topic", actor.Name()},
       {"subscriber", actor.self.worker.NameOf(subscribers().WhoIs(subscriber).id)},
       {"why", why}});
  RevokeWillFor(actor, subscribers().WhoIs(subscriber).id);
  subscribers().Remove(subscriber);
}

void TopicPart::ReportGap(const ActorId& subscriber, uint64_t count) {
  if (troubles == nullptr) return;
  troubles->NoteGap(actor.self.host, actor.Name(), actor.self.worker.NameOf(subscriber), count);
}

void TopicPart::Wake(absl::Time, std::optional<std::string_view>) {
  // The turn makes no awaited calls, so it has no journal to name.
  actor.StartTurn({{}, "", [](ActorBase& object) -> kj::Promise<void> {
                     auto& topic = dynamic_cast<Topic&>(object.Unwrapped());
                     Of(topic.context()).subscribers().DeliverAt({});
                     topic.Deliver();
                     return kj::READY_NOW;
                   }});
}

// An erasure deletes the messages. The subscribers would never hear of later ones, so the topic
// passes them on to itself in a one-way call, which leaves in the batch of the erasure.
void TopicPart::OnErase() {
  const std::vector<TopicSubscriber> all = subscribers().List();
  if (!all.empty()) {
    const uint64_t end = log().span().next;
    OutgoingMessage message;
    auto survivors = message.root().initAs<schema::TopicSurvivors>().initSubscribers(
        static_cast<unsigned>(all.size()));
    for (unsigned i = 0; i < survivors.size(); ++i) {
      const TopicSubscribers::Who who = subscribers().WhoIs(all[i]);
      who.Write(survivors[i].initWho());
      survivors[i].setOwner(all[i].owner);
      survivors[i].setMayHold(all[i].may_hold);
      survivors[i].setOnTrial(all[i].on_trial);
      survivors[i].setMissed(all[i].gap + end - all[i].next);
      if (all[i].next < end) ReportGap(who.id, end - all[i].next);
    }
    actor.kept.TellPart(actor.id(), kSurviveMethod, message.Take());
  }
  subscribers().Erase();
  log().Erase();
  hold_up.Clear();
  WakeReaders(actor.self);
}

// ---- Calls that need no turn

Payload TopicPart::Handle(InboundCall& call) {
  IncomingMessage params(call.params(), {});
  switch (call.header().method_id) {
    case kReceiptMethod:
      Confirm(params.root().getAs<schema::TopicReceipt>(), call.header().metadata);
      return EmptyResults();
    case kSurviveMethod:
      TakeBack(params.root().getAs<schema::TopicSurvivors>());
      return EmptyResults();
    case kForgetMethod:
      log().Forget(subscribers().needed(), actor.WallNow());
      WakeReaders(actor.self);
      return EmptyResults();
    case kRemoveSubscriberMethod:
      return Remove(ReadActor(params.root().getAs<schema::ActorRef>()));
    default:
      return Describe(subscribers().List());
  }
}

// The rollback of a transaction would undo only some of the rows that a call has changed meanwhile.
// That does no harm to a window, which survives the loss of a receipt.
void TopicPart::RequireNoSavepoint() const {
  if (actor.kept.savepoint == nullptr) return;
  Throw(Overloaded(
      absl::StrCat(actor.Name(), " is locked", actor.holder()->WhoHolds(), "; call again later")));
}

void TopicPart::Confirm(schema::TopicReceipt::Reader receipt, const CallMetadata& metadata) {
  auto one = subscribers().At(receipt.getSlot());
  if (!one || one->serial != receipt.getSerial()) return;
  if (receipt.getDecidesTrial() && std::exchange(one->on_trial, false) &&
      !metadata.Find(kReceiptOfRefusal).empty()) {
    RequireNoSavepoint();
    End(*one, "a client has subscribed it, and it lacks the method or the client the right");
    return subscribers().DeliverAt(WakeTime::AtOnce());
  }
  one->window.Confirm(receipt.getBytes());
  subscribers().Update(*one);
  if (one->gap > 0 || one->next < log().span().next) subscribers().DeliverAt(WakeTime::AtOnce());
}

void TopicPart::TakeBack(schema::TopicSurvivors::Reader survivors) {
  RequireNoSavepoint();
  log().Create();
  const bool was_empty = subscribers().empty();
  for (const auto survivor : survivors.getSubscribers()) {
    const auto who = TopicSubscribers::Who::Read(survivor.getWho());
    if (!was_empty && subscribers().Find(who.id)) continue;
    TopicSubscriber one{.may_hold = survivor.getMayHold(),
                        .on_trial = survivor.getOnTrial(),
                        .serial = actor.turn_number(),
                        .owner = survivor.getOwner(),
                        .next = 1,
                        .gap = survivor.getMissed(),
                        .missed = survivor.getMissed() % TopicSubscriber::kGapOfLoss};
    subscribers().Add(who, one);
    LeaveWillFor(actor, who, one);
  }
  subscribers().DeliverAt(WakeTime::AtOnce());
}

Payload TopicPart::Remove(const ActorId& subscriber) {
  RequireNoSavepoint();
  const auto found = subscribers().Find(subscriber);
  if (!found) return Describe({});
  Payload removed = Describe({*found});
  End(*found, "an operator has removed it");
  hold_up.Clear();  // The next delivery finds out if others hold the topic up.
  subscribers().DeliverAt(WakeTime::AtOnce());
  return removed;
}

Payload TopicPart::Describe(const std::vector<TopicSubscriber>& listed) const {
  const uint64_t end = log().span().next;
  OutgoingMessage message;
  auto out = message.root().initAs<schema::TopicSubscriberList>().initSubscribers(
      static_cast<unsigned>(listed.size()));
  for (unsigned i = 0; i < out.size(); ++i) {
    WriteActor(subscribers().WhoIs(listed[i]).id, out[i].initRef());
    out[i].setBehind(end - listed[i].next);
    out[i].setMissed(listed[i].missed);
  }
  return message.Take();
}

}  // namespace troupe
