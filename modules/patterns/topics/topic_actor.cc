#include "troupe/patterns/topic_actor.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/actors/authorizer.h"
#include "troupe/actors/calls/caller_address.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/patterns/topics/topic_letters.h"
#include "troupe/patterns/topics/topic_message.h"
#include "troupe/patterns/topics/topic_part.h"
#include "troupe/patterns/topics/topic_reader.h"
#include "troupe/patterns/topics/topic_waits.h"
#include "troupe/patterns/topics/topic_wills.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// The reminders.
constexpr char kAging[] = "aging", kShrinking[] = "shrinking";
constexpr size_t kReadBytes = 128 << 10;  // How many bytes of messages read() returns, about.
constexpr size_t kShrunkAtOnce = 4096;    // Messages. That takes a few milliseconds.
// A client needs this right, or its subscriptions do not slow the publishers. With it, the client
// could also block the topic by a transaction.
constexpr char kRightToHold[] = "Topic.$lock";

std::string WhyNoSubscriber(const TopicPart& part, const ActorId& actor) {
  const ActorSelf& topic = part.actor.self;
  if (IsObserverKey(actor.key) || actor.type == topic.id.type)
    return "a topic can only have other actors as subscribers; a client subscribes its own "
           "Observer";
  const ActorType* type = topic.worker.registry().Find(actor.type);
  const auto& language = part.language;
  if (type == nullptr || !language || type->interface.extends(*language))
    return WhyNotListed(actor, topic.worker.map());
  return absl::StrCat("expected a subscriber whose interface extends ",
                      language->getShortDisplayName().cStr(), ", got one of type ", type->name);
}

}  // namespace

Topic::Topic(TopicOptions options) : options_(options) { CheckTopicOptions(options); }

const Authorizer* Topic::authorizer() {
  if (!authorizer_)
    authorizer_ = AuthorizerOf(TopicPart::Of(context()).actor.self.worker.registry());
  return *authorizer_;
}

// Returns true if whoever has made a subscription has this right on the topic.
bool Topic::Allows(const CallMetadata& subscribed_by, std::string_view method) {
  if (subscribed_by.empty() || authorizer() == nullptr) return true;
  const ActorId& id = context().id();
  return !authorizer()->WhyNot(SubscriberIn(subscribed_by),
                               {Right::Kind::kMethod, id.type, "Topic", id.key, method});
}

// Judges the subscriptions that clients have made again, if the rights have changed.
void Topic::ApplyRights() {
  const uint64_t version = authorizer() == nullptr ? 0 : authorizer()->version();
  if (std::exchange(rights_version_, version) == version) return;
  TopicPart& topic = TopicPart::Of(context());
  TopicSubscribers subscribers = topic.subscribers();
  for (TopicSubscriber& one : subscribers.List()) {
    if (one.owner == kProgramOwns) continue;
    const CallMetadata by = subscribers.WhoIs(one).by;
    one.may_hold = Allows(by, kRightToHold);
    Allows(by, "Topic.subscribe") ? subscribers.Update(one)
                                  : topic.End(one, "its client has lost the right to subscribe");
  }
}

// Sends what the subscribers have room for, and then deletes what the log need not keep.
void Topic::Deliver() {
  TopicPart& topic = TopicPart::Of(context());
  if (topic.subscribers().empty()) {
    topic.hold_up.Clear();
  } else if (topic.actor.kept.turn->tentative) {
    topic.subscribers().DeliverAt(WakeTime::AtOnce());  // That is after the transaction.
  } else {
    ApplyRights();
    TellSubscribers(topic, options_);
  }
  topic.log().Trim(topic.subscribers().needed(), options_);
}

// Lets go of up to `most` messages of a burst. Returns true if more must go later.
bool Topic::Shrink(size_t most) {
  TopicPart& topic = TopicPart::Of(context());
  TopicLog log = topic.log();
  const bool has_memory = topic.actor.self.shard.space.WhyNoMemory(MemoryLevel::kLow).empty();
  log.Shrink(topic.subscribers().needed(), options_.lasting_bytes,
             has_memory ? context().Now() - options_.burst_age : absl::InfiniteFuture(), most);
  return log.bytes() > options_.lasting_bytes;
}

// Throws if the messages are too large, or must wait until a subscriber has caught up.
void Topic::Admit(const ListCaller& caller, const std::vector<TopicMessage>& messages) {
  TopicLog::Backlog added{messages.size()};
  for (const TopicMessage& message : messages) added.bytes += message.bytes();
  TopicLog::CheckSize(added, options_);
  TopicPart& topic = TopicPart::Of(context());
  KeptState& kept = topic.actor.kept;
  const TopicLog::Backlog backlog = topic.log().From(topic.subscribers().needed());
  const auto has_room = [&] {
    if (backlog.messages + added.messages > kTopicLargest.messages_max ||
        backlog.bytes + added.bytes > kTopicLargest.bytes_max)
      return false;
    switch (PressureOf(backlog, options_)) {
      case TopicPressure::kNone:
        return true;
      case TopicPressure::kHeldUp:  // One-way calls come first, because their senders have an
                                    // answer.
        return !caller.is_client;
      case TopicPressure::kFlooded:
        // A one-way call can wait. An actor cannot, because the subscriber may be waiting for it.
        return !caller.is_client && kept.Frame().relay != PlaceOfPublishing(context().id());
    }
    KJ_UNREACHABLE;
  };
  if (has_room()) return;
  kept.RefuseTurn();
  Throw(Overloaded(absl::StrCat(
      "topic ", std::string(NameInKey(context().key())), " takes no messages now: a subscriber is ",
      backlog.messages, " messages behind, and `troupe status` names it; call again later")));
}

kj::Promise<void> Topic::publish(PublishContext call) {
  const ListCaller caller = ListCaller::Of(context());
  TopicPart& topic = TopicPart::Of(context());
  CallMetadata publisher = Credentials(context().Metadata());
  // Only the address tells anonymous publishers apart. That of a user is not stored.
  if (PublicOwnerOf(publisher).empty())
    publisher = publisher.With(kCallerAddress, context().Metadata().Find(kCallerAddress));
  if (caller.is_client && !publisher.Find(kUser).empty())
    publisher = publisher.With(kDirectCaller, "true");
  std::vector<TopicMessage> messages;
  for (auto in : call.getParams().getMessages()) {
    TopicMessage& message = messages.emplace_back(ReadMessage(in));
    CheckPublishable(message);
    if (caller.is_client) CheckMessageOfClient(message, topic.language);
    message.publisher = publisher;
    if (messages.size() > options_.messages_max) break;  // Admit() refuses them.
  }
  Admit(caller, messages);
  TopicLog log = topic.log();
  call.getResults().setFirst(log.span().next);
  log.Append(messages, context().Now());
  Deliver();
  // A reminder that is set stays as it is.
  if (Shrink(2 * messages.size()))
    SetReminder(context(), kShrinking, {.every = kReminderPeriodMin});
  if (options_.age_max != absl::InfiniteDuration())
    SetReminder(context(), kAging, {.every = options_.age_max / 2});
  WakeReaders(topic.actor.self);
  return kj::READY_NOW;
}

kj::Promise<void> Topic::subscribe(SubscribeContext call) {
  const ListCaller caller = ListCaller::Of(context());
  TopicPart& topic = TopicPart::Of(context());
  const TopicSubscribers::Who who{ReadActor(call.getParams().getSubscriber()),
                                  SubscriberCredentials(context().Metadata())};
  const auto name = absl::StrCat("topic ", std::string(NameInKey(context().key())), ": ");
  if (auto why = WhyNoSubscriber(topic, who.id); !why.empty()) return Failed(name + why);
  TopicLog log = topic.log();
  log.Create();
  const auto next = topic.subscribers().Subscribe({.who = who,
                                                   .from = call.getParams().getFrom(),
                                                   .caller = caller,
                                                   .may_hold = Allows(who.by, kRightToHold),
                                                   .serial = topic.actor.turn_number()},
                                                  log.SpanOfReaders(), options_.subscribers_max);
  if (absl::IsPermissionDenied(next.status()))
    return Failed(kEntryOfAnother, ErrorCode::kNotAllowed);
  if (!next.ok()) return Failed(absl::StrCat(name, next.status().message()));
  const TopicSubscriber one = topic.subscribers().Find(who.id).value();
  LeaveWillFor(topic.actor, topic.subscribers().WhoIs(one), one);
  call.getResults().setNext(*next);
  Deliver();
  return kj::READY_NOW;
}

kj::Promise<void> Topic::unsubscribe(UnsubscribeContext call) {
  const ListCaller caller = ListCaller::Of(context());
  TopicSubscribers subscribers = TopicPart::Of(context()).subscribers();
  const auto found = subscribers.Find(ReadActor(call.getParams().getSubscriber()));
  if (!found) return kj::READY_NOW;
  if (!caller.MayChange(found->owner)) return Failed(kEntryOfAnother, ErrorCode::kNotAllowed);
  RevokeWillFor(TopicPart::Of(context()).actor, subscribers.WhoIs(*found).id);
  subscribers.Remove(*found);
  call.getResults().setWas(true);
  Deliver();
  return kj::READY_NOW;
}

kj::Promise<void> Topic::look(LookContext call) {
  TopicPart& topic = TopicPart::Of(context());
  const TopicLog log = topic.log();
  auto out = call.getResults();
  out.setFirst(log.span().first);
  out.setNext(log.span().next);
  out.setBytes(log.bytes());
  out.setSubscribers(static_cast<uint32_t>(topic.subscribers().size()));
  return kj::READY_NOW;
}

kj::Promise<void> Topic::read(ReadContext call) {
  const TopicLog log = TopicPart::Of(context()).log();
  const TopicSpan span = log.SpanOfReaders();
  const uint64_t first =
      span.Locate({call.getParams().getLog(), call.getParams().getFrom()}).place.next;
  std::vector<TopicMessage> messages;
  for (size_t bytes = 0; first + messages.size() < span.next && bytes < kReadBytes;)
    bytes += messages.emplace_back(log.At(first + messages.size())).bytes();
  auto out = call.getResults();
  out.setLog(span.log);
  out.setFirst(first);
  out.setOldest(span.first);
  out.setNext(span.next);
  out.setParent(span.parent);
  out.setFork(span.fork);
  auto list = out.initMessages(static_cast<unsigned>(messages.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    WriteMessage(messages[i], list[i]);
    list[i].setOwner(HashOfOwner(PublicOwnerOf(messages[i].publisher)));
    // Readers do not get the name of the user for whom an actor has published.
    if (messages[i].publisher.Find(kDirectCaller).empty()) continue;
    const std::string user(messages[i].publisher.Find(kUser));
    list[i].setUser({user.c_str(), user.size()});
  }
  return kj::READY_NOW;
}

Task<void> Topic::OnReminder(const DueReminder& reminder) {
  if (reminder.name == kShrinking && !Shrink(kShrunkAtOnce)) CancelReminder(context(), kShrinking);
  if (reminder.name == kAging) {
    TopicPart& topic = TopicPart::Of(context());
    TopicLog log = topic.log();
    const bool ages = options_.age_max != absl::InfiniteDuration();  // The option may have changed.
    if (ages) log.Age();
    log.Trim(topic.subscribers().needed(), options_);
    if (!ages || log.bytes() == 0) CancelReminder(context(), kAging);
  }
  co_return;
}

}  // namespace troupe
