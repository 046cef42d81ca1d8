#include "troupe/patterns/topic_actor.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kj/common.h"
#include "troupe/actors/authorizer.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/names/child_key.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/patterns/topics/topic_book.h"
#include "troupe/patterns/topics/topic_letters.h"
#include "troupe/patterns/topics/topic_push.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// How long after a push the topic saves in its state which messages have been delivered. After
// a failover, deliveries that were not saved are repeated, and observers recognize them.
constexpr absl::Duration kNoteAfter = absl::Milliseconds(50);
constexpr char kAging[] = "aging", kDelivering[] = "delivering";  // The reminders.
constexpr size_t kReadBytes = 256 << 10;  // How many bytes of messages read() returns, about.

}  // namespace

Topic::Topic(TopicOptions options) : book_(std::make_unique<TopicBook>(options)) {}
Topic::~Topic() noexcept(false) = default;

void Topic::Save(schema::TopicState::Builder out) const { book_->Save(out); }
void Topic::Load(schema::TopicState::Reader in) { book_->Load(in); }

std::string Topic::Name() { return std::string(NameInKey(context().key())); }

bool Topic::tentative() { return ActorParts::Of(context().Access("Topic")).kept.turn->tentative; }

// Ends the subscriptions that their clients could no longer make.
void Topic::DropForbidden() {
  if (authorizer_ == nullptr || tentative()) return;
  const ActorSelf& self = ActorParts::Of(context().Access("Topic")).self;
  if (!authorizer_) authorizer_ = AuthorizerOf(self.worker.registry());
  const uint64_t version = *authorizer_ == nullptr ? 0 : (*authorizer_)->version();
  if (std::exchange(rights_version_, version) == version) return;
  const Right right{Right::Kind::kMethod, self.id.type, "Topic", self.id.key, "Topic.subscribe"};
  std::vector<ActorId> gone;
  for (const auto& [serial, to] : book_->subscribers()) {
    if (!to.by.empty() && (*authorizer_)->WhyNot(SubscriberIn(to.by), right)) gone.push_back(to.id);
  }
  if (gone.empty()) return;
  for (const ActorId& subscriber : gone) book_->Unsubscribe(subscriber);
  self.host.log().Warning("subscriptions have ended, because their clients have lost the right",
                          {{"topic", Name()}, {"count", gone.size()}});
}

void Topic::BeginTurn() {
  DropForbidden();
  if (book_->log() == 0) {
    book_->BeginLog(
        static_cast<uint64_t>(std::max<int64_t>(1, absl::ToUnixNanos(context().WallNow()))));
  }
  if (push_.get() == nullptr) {
    push_ = kj::heap<TopicPush>(ActorParts::Of(context().Access("Topic")), *book_,
                                [this] { TurnAfter(kNoteAfter, quiet_); });
  }
  if (!tentative()) push_->OnTurn();
}

// The reminder goes on after a failover, and for subscribers that had no room.
void Topic::EndTurn() {
  if (tentative() || !TellSubscribers(context().Access("Topic"), *book_) || push_->WaitsForTurn())
    TurnAfter(absl::ZeroDuration(), soon_);
  const bool delivers = !book_->all_delivered();
  delivers ? TurnAfter(absl::Minutes(1), keeps_object_) : keeps_object_.Cancel();
  if (std::exchange(reminded_, delivers) == delivers) return;
  if (!delivers) return (void)CancelReminder(context(), kDelivering);
  SetReminder(context(), kDelivering, {.after = 4 * kNoteAfter, .every = kReminderPeriodMin});
}

void Topic::TurnAfter(absl::Duration pause, ActorTimer& timer) {
  if (timer.running()) return;
  timer = context().StartTimer({.after = pause, .keeps_active = true}, [this, &timer] {
    timer = {};
    BeginTurn();
    EndTurn();
  });
}

kj::Promise<void> Topic::publish(PublishContext call) {
  std::vector<TopicMessage> messages;
  const CallMetadata publisher = Credentials(context().Metadata());
  for (auto message : call.getParams().getMessages()) {
    messages.push_back(ReadMessage(message));
    if (auto why = WhyNotPublished(messages.back()); !why.empty()) return Failed(why);
    messages.back().publisher = publisher;
  }
  BeginTurn();
  auto first = book_->Publish(std::move(messages));
  if (!first.ok()) return ToException(first.status());
  call.getResults().setFirst(*first);
  if (book_->age_max() != absl::InfiniteDuration())
    SetReminder(context(), kAging, {.every = book_->age_max() / 2});  // Unless it is set.
  EndTurn();
  return kj::READY_NOW;
}

// If the topic refuses the subscriber, the reason is returned as a result, not thrown as an error.
// After an error, the topic's object would be replaced by a new one, and all deliveries would start
// again.
kj::Promise<void> Topic::subscribe(SubscribeContext call) {
  auto params = call.getParams();
  BeginTurn();
  const ActorId subscriber = ReadActor(params.getSubscriber());
  if (subscriber.type == 0 || subscriber.type == capnp::typeId<schema::Topic>() ||
      IsChildKey(subscriber.key) || subscriber.key.size() > kKeyBytesMax) {
    call.getResults().setRefused("a topic can only have actors and observers as subscribers");
    return kj::READY_NOW;
  }
  std::optional<uint64_t> from;
  if (params.getFrom() > 0) from = params.getFrom();
  const auto next = book_->Subscribe(subscriber, from, SubscriberCredentials(context().Metadata()));
  if (!next.ok()) {
    const auto why = absl::StrCat("topic ", Name(), ": ", next.status().message());
    call.getResults().setRefused(kj::StringPtr(why.c_str(), why.size()));
    return kj::READY_NOW;
  }
  call.getResults().setNext(*next);
  EndTurn();
  return kj::READY_NOW;
}

kj::Promise<void> Topic::unsubscribe(UnsubscribeContext call) {
  BeginTurn();
  const auto gone = book_->Unsubscribe(ReadActor(call.getParams().getSubscriber()));
  call.getResults().setWas(gone.has_value());
  EndTurn();
  return kj::READY_NOW;
}

// All subscribers confirm at about the same time, so one later turn does the work for all.
kj::Promise<void> Topic::confirm(ConfirmContext call) {
  const auto params = call.getParams();
  if (book_->Find(params.getSerial()) == nullptr) return kj::READY_NOW;
  book_->WindowOf(params.getSerial()).Confirm(params.getBytes());
  TurnAfter(absl::ZeroDuration(), soon_);
  return kj::READY_NOW;
}

kj::Promise<void> Topic::isSubscribed(IsSubscribedContext call) {
  call.getResults().setIs(book_->Find(ReadActor(call.getParams().getSubscriber())) != nullptr);
  return kj::READY_NOW;
}

kj::Promise<void> Topic::look(LookContext call) {
  auto out = call.getResults();
  out.setFirst(book_->first());
  out.setNext(book_->next());
  out.setBytes(book_->bytes());
  out.setSubscribers(static_cast<uint32_t>(book_->subscribers().size()));
  return kj::READY_NOW;
}

kj::Promise<void> Topic::read(ReadContext call) {
  const auto params = call.getParams();
  const bool same = params.getLog() == book_->log();
  uint64_t first = same ? std::max(params.getFrom(), book_->first()) : book_->first();
  if (params.getFrom() == 0) first = book_->next();
  first = std::min(first, book_->next());
  uint64_t end = first;
  for (size_t bytes = 0; end < book_->next() && bytes < kReadBytes; ++end) {
    bytes += book_->At(end).bytes();
  }
  auto out = call.getResults();
  out.setLog(book_->log());
  out.setFirst(first);
  auto messages = out.initMessages(static_cast<unsigned>(end - first));
  for (unsigned i = 0; i < messages.size(); ++i) WriteMessage(book_->At(first + i), messages[i]);
  return kj::READY_NOW;
}

Task<void> Topic::OnReminder(const DueReminder& reminder) {
  BeginTurn();
  if (reminder.name == kDelivering) co_return EndTurn();
  const bool ages = book_->age_max() != absl::InfiniteDuration();  // The option may have changed.
  if (ages) book_->Age();
  if (!ages || book_->first() == book_->next()) CancelReminder(context(), reminder.name);
  EndTurn();
  co_return;
}

}  // namespace troupe
