#include "troupe/patterns/topic_actor.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/actors/authorizer.h"
#include "troupe/actors/channels/receipt.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/patterns/topics/topic_letters.h"
#include "troupe/patterns/topics/topic_message.h"
#include "troupe/patterns/topics/topic_waits.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// The reminders.
constexpr char kAging[] = "aging", kDelivering[] = "delivering", kShrinking[] = "shrinking";
constexpr absl::Duration kDeliverAgainAfter = absl::Milliseconds(200);
constexpr size_t kReadBytes = 128 << 10;  // How many bytes of messages read() returns, about.
constexpr size_t kShrunkAtOnce = 4096;    // Messages. That takes a few milliseconds.

ActorParts& PartsOfTopic(ActorContext& context) { return ActorParts::Of(context.Access("Topic")); }

TopicLog LogOfTopic(ActorContext& context) {
  ActorParts& topic = PartsOfTopic(context);
  topic.Part(Topics::kTable, "troupe::Topics", "a method of Topic");
  return TopicLog(topic.rows(Topics::kTable));
}

// Returns the interface of the topic's subscribers, if this program has its schema.
std::optional<capnp::InterfaceSchema> LanguageOfTopic(const ActorSelf& topic) {
  const uint64_t id = LanguageInKey(topic.id.key);
  const Registry& registry = topic.worker.registry();
  if (registry.languages().contains(id)) return registry.languages().at(id);
  for (const auto& [type_id, type] : registry.types()) {
    KJ_IF_MAYBE (language, type.interface.findSuperclass(id)) return *language;
  }
  return std::nullopt;
}

std::string WhyNoSubscriber(const ActorSelf& topic, const ActorId& actor) {
  if (IsObserverKey(actor.key) || actor.type == topic.id.type)
    return "a topic can only have other actors as subscribers; a client subscribes its own "
           "Observer";
  const ActorType* type = topic.worker.registry().Find(actor.type);
  const auto language = LanguageOfTopic(topic);
  if (type == nullptr || !language || type->interface.extends(*language))
    return WhyNotListed(actor, topic.worker.map());
  return absl::StrCat("expected a subscriber whose interface extends ",
                      language->getShortDisplayName().cStr(), ", got one of type ", type->name);
}

}  // namespace

Topic::Topic(TopicOptions options)
    : options_(options), subscribers_(std::make_unique<TopicSubscribers>()) {
  CheckTopicOptions(options);
}
Topic::~Topic() noexcept(false) = default;

void Topic::Save(schema::TopicState::Builder out) const { subscribers_->Save(out); }
void Topic::Load(schema::TopicState::Reader in) { subscribers_->Load(in); }

// Ends the subscriptions that their clients could no longer make.
void Topic::DropForbidden() {
  const ActorParts& topic = PartsOfTopic(context());
  if (subscribers_->by_serial.empty() || topic.kept.turn->tentative) return;
  const ActorSelf& self = topic.self;
  if (!authorizer_) authorizer_ = AuthorizerOf(self.worker.registry());
  const Authorizer* authorizer = *authorizer_;
  const uint64_t version = authorizer == nullptr ? 0 : authorizer->version();
  if (std::exchange(rights_version_, version) == version) return;
  const Right right{Right::Kind::kMethod, self.id.type, "Topic", self.id.key, "Topic.subscribe"};
  const size_t ended = std::erase_if(subscribers_->by_serial, [&](const auto& entry) {
    const CallMetadata& by = entry.second.by;
    return !by.empty() && authorizer->WhyNot(SubscriberIn(by), right);
  });
  if (ended == 0) return;
  self.host.log().Warning("subscriptions have ended, because their clients have lost the right",
                          {{"topic", std::string(NameInKey(self.id.key))}, {"count", ended}});
}

// The reminder goes on after a failover, and for subscribers that had no room.
void Topic::Deliver() {
  DropForbidden();
  ActorParts& topic = PartsOfTopic(context());
  const Untold untold = subscribers_->by_serial.empty() ? Untold::kNothing
                        : topic.kept.turn->tentative
                            ? Untold::kForNextTurn
                            : TellSubscribers(topic, LogOfTopic(context()), *subscribers_);
  if (untold == Untold::kForNextTurn) DeliverSoon();
  const bool delivers = untold != Untold::kNothing;
  if (std::exchange(reminded_, delivers) == delivers) return;
  if (!delivers) return (void)CancelReminder(context(), kDelivering);
  SetReminder(context(), kDelivering, {.after = kDeliverAgainAfter, .every = kReminderPeriodMin});
}

void Topic::DeliverSoon() {
  if (soon_.running()) return;
  soon_ = context().StartTimer({.after = absl::ZeroDuration(), .keeps_active = true}, [this] {
    soon_ = {};
    Deliver();
  });
}

// Lets go of up to `most` messages of a burst. Returns true if more must go later.
bool Topic::Shrink(size_t most) {
  TopicLog log = LogOfTopic(context());
  const bool has_memory = PartsOfTopic(context()).self.shard.WhyNoMemory(MemoryLevel::kLow).empty();
  log.Shrink(options_.lasting_bytes,
             has_memory ? context().Now() - options_.burst_age : absl::InfiniteFuture(), most);
  return log.bytes() > options_.lasting_bytes;
}

kj::Promise<void> Topic::publish(PublishContext call) {
  const bool by_client = ListCaller::Of(context()).is_client;
  ActorSelf& self = PartsOfTopic(context()).self;
  const auto language = by_client ? LanguageOfTopic(self) : std::nullopt;
  CallMetadata publisher = Credentials(context().Metadata());
  if (by_client && !publisher.Find(kUser).empty())
    publisher = publisher.With(kDirectCaller, "true");
  std::vector<TopicMessage> messages;
  for (auto in : call.getParams().getMessages()) {
    TopicMessage& message = messages.emplace_back(ReadMessage(in));
    CheckPublishable(message);
    if (by_client) CheckMessageOfClient(message, language);
    message.publisher = publisher;
    if (messages.size() > options_.messages_max) break;  // Append() refuses them.
  }
  TopicLog log = LogOfTopic(context());
  call.getResults().setFirst(log.span().next);
  log.Append(messages, context().Now(), options_);
  // A reminder that is set stays as it is.
  if (Shrink(2 * messages.size()))
    SetReminder(context(), kShrinking, {.every = kReminderPeriodMin});
  if (options_.age_max != absl::InfiniteDuration())
    SetReminder(context(), kAging, {.every = options_.age_max / 2});
  Deliver();
  WakeReaders(self);
  return kj::READY_NOW;
}

// A full topic says so in a result, because an error would make it load all subscribers again.
kj::Promise<void> Topic::subscribe(SubscribeContext call) {
  const ListCaller caller = ListCaller::Of(context());
  const ActorId actor = ReadActor(call.getParams().getSubscriber());
  const auto topic = absl::StrCat("topic ", std::string(NameInKey(context().key())), ": ");
  if (auto why = WhyNoSubscriber(PartsOfTopic(context()).self, actor); !why.empty())
    return Failed(topic + why);
  const auto next = subscribers_->Subscribe(
      {actor, call.getParams().getFrom(), caller, SubscriberCredentials(context().Metadata())},
      LogOfTopic(context()).span(), options_.subscribers_max);
  if (absl::IsPermissionDenied(next.status()))
    return Failed(kEntryOfAnother, ErrorCode::kNotAllowed);
  if (next.ok()) {
    call.getResults().setNext(*next);
    Deliver();
  } else {
    call.getResults().setRefused(absl::StrCat(topic, next.status().message()).c_str());
  }
  return kj::READY_NOW;
}

kj::Promise<void> Topic::unsubscribe(UnsubscribeContext call) {
  const ListCaller caller = ListCaller::Of(context());
  const auto was = subscribers_->Unsubscribe(ReadActor(call.getParams().getSubscriber()), caller);
  if (!was.ok()) return Failed(kEntryOfAnother, ErrorCode::kNotAllowed);
  call.getResults().setWas(*was);
  return kj::READY_NOW;
}

// All subscribers confirm at about the same time, so one later turn does the work for all.
kj::Promise<void> Topic::confirm(ConfirmContext call) {
  if (ListCaller::Of(context()).is_client) {  // An error would undo the receipts of others.
    call.getResults().setRefused("only nodes confirm deliveries");
    return kj::READY_NOW;
  }
  const auto params = call.getParams();
  const auto at = subscribers_->by_serial.find(params.getSerial());
  if (at == subscribers_->by_serial.end()) return kj::READY_NOW;
  at->second.window.Confirm(params.getBytes());
  if (params.getDecidesTrial() && std::exchange(at->second.on_trial, false) &&
      !context().Metadata().Find(kReceiptOfRefusal).empty())
    subscribers_->by_serial.erase(at);
  DeliverSoon();
  return kj::READY_NOW;
}

kj::Promise<void> Topic::look(LookContext call) {
  const TopicLog log = LogOfTopic(context());
  auto out = call.getResults();
  out.setFirst(log.span().first);
  out.setNext(log.span().next);
  out.setBytes(log.bytes());
  out.setSubscribers(static_cast<uint32_t>(subscribers_->by_serial.size()));
  return kj::READY_NOW;
}

kj::Promise<void> Topic::read(ReadContext call) {
  const TopicLog log = LogOfTopic(context());
  const TopicSpan& span = log.span();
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
    // Readers do not learn for whom an actor has published.
    if (messages[i].publisher.Find(kDirectCaller).empty()) continue;
    const std::string user(messages[i].publisher.Find(kUser));
    list[i].setUser({user.c_str(), user.size()});
  }
  return kj::READY_NOW;
}

Task<void> Topic::OnReminder(const DueReminder& reminder) {
  if (reminder.name == kShrinking && !Shrink(kShrunkAtOnce)) CancelReminder(context(), kShrinking);
  if (reminder.name == kAging) {
    TopicLog log = LogOfTopic(context());
    const bool ages = options_.age_max != absl::InfiniteDuration();  // The option may have changed.
    if (ages) log.Age();
    if (!ages || log.bytes() == 0) CancelReminder(context(), kAging);
  }
  Deliver();
  co_return;
}

}  // namespace troupe
