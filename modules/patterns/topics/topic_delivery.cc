#include "troupe/patterns/topics/topic_delivery.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "capnp/schema.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/backoff.h"

namespace troupe {
namespace {

constexpr Backoff kDeliverAgain{absl::Milliseconds(20), absl::Seconds(2)};
// Limits for the messages in one call to a TopicReader. A TopicReader receives the messages for an
// observer of its client, and answers the call when the observer has handled all of them.
constexpr size_t kBatchMessages = 64;
constexpr size_t kBatchBytes = 64 << 10;
constexpr uint16_t kMissedMethod = 0, kDeliverMethod = 0;
constexpr uint64_t kNotice = 1;  // The `part` of a call that carries a notice instead of a message.

}  // namespace

TopicDelivery::TopicDelivery(std::string topic, TopicBook& book, ResumeContext& work, Owner& owner)
    : topic_(std::move(topic)),
      book_(book),
      work_(work),
      owner_(owner),
      tasks_(owner.log(), "delivery of a topic ended") {}

void TopicDelivery::Proceed() {
  for (const auto& [serial, subscriber] : book_.subscribers()) {
    auto& sending = sending_[serial];
    if (sending.busy || !IsToGet(subscriber, sending)) continue;
    sending.busy = true;
    tasks_.add(Serve(serial));
  }
}

bool TopicDelivery::IsToGet(const TopicSubscriber& to, const Sending& sending) const {
  return to.missed > 0 || (to.notice > 0 && !sending.noticed) ||
         std::max(to.delivered, sending.delivered) + 1 < book_.next();
}

bool TopicDelivery::Next(const TopicSubscriber& to, const Sending& sending, NumberedCall& call,
                         uint64_t& delivers) const {
  if (to.notice > 0 && !sending.noticed) {
    OutgoingMessage message;
    auto params = message.root().initAs<schema::Listener::MissedParams>();
    params.setTopic(kj::StringPtr(topic_.c_str(), topic_.size()));
    params.setCount(to.notice);
    params.setNext(to.notice_next);
    delivers = 0;
    call = {to.id,         capnp::typeId<schema::Listener>(),
            kMissedMethod, message.Take(),
            to.serial,     to.notice_next,
            kNotice,       to.oldest()};
    return true;
  }
  const uint64_t number = std::max(to.delivered, sending.delivered) + 1;
  if (number >= book_.next()) return false;
  delivers = number;
  if (to.is_reader()) {
    call = Batch(to, number);
    return true;
  }
  const auto& message = book_.At(number);
  call = {to.id,      message.interface_id, message.method_id, message.params, to.serial, number,
          /*part=*/0, to.oldest()};
  call.metadata = message.publisher.And(to.by);
  return true;
}

NumberedCall TopicDelivery::Batch(const TopicSubscriber& to, uint64_t from) const {
  size_t bytes = 0;
  uint64_t end = from;
  while (end < book_.next() && end - from < kBatchMessages &&
         (end == from || bytes < kBatchBytes)) {
    bytes += book_.At(end++).bytes();
  }
  OutgoingMessage message(static_cast<unsigned>(bytes / sizeof(capnp::word) + 64));
  auto params = message.root().initAs<schema::TopicReader::DeliverParams>();
  params.setLog(book_.log());
  params.setFirst(from);
  auto messages = params.initMessages(static_cast<unsigned>(end - from));
  for (unsigned i = 0; i < messages.size(); ++i) WriteMessage(book_.At(from + i), messages[i]);
  NumberedCall call{
      to.id, capnp::typeId<schema::TopicReader>(), kDeliverMethod, message.Take(), to.serial, from};
  // Do not send this as a one-way call (`told`), which the client would answer on receipt. The
  // topic needs the answer only after the subscriber has handled the messages.
  call.told = false;
  return call;
}

Task<void> TopicDelivery::Serve(uint64_t serial) {
  for (;;) {
    const TopicSubscriber* to = book_.Find(serial);
    if (to == nullptr) {
      sending_.erase(serial);
      co_return;
    }
    auto& sending = sending_[serial];
    if (to->missed > 0 && (to->notice == 0 || sending.noticed)) {
      auto begun = work_.InTurn([this, serial] {
        NoteInBook();
        book_.BeginNotice(serial);
      });
      co_await begun;
      continue;
    }
    NumberedCall call;
    uint64_t delivers = 0;
    if (!Next(*to, sending, call, delivers)) {
      sending.busy = false;
      co_return;
    }
    auto called = work_.Call(std::move(call));
    auto outcome = co_await Settled(called);
    to = book_.Find(serial);
    if (to == nullptr) continue;
    if (outcome.ok()) {
      OnDelivered(*to, sending, delivers, &outcome.value());
      continue;
    }
    const auto& error = outcome.exception();
    const bool none = error.getType() == kj::Exception::Type::UNIMPLEMENTED && delivers == 0;
    if (none || error.getType() == kj::Exception::Type::FAILED) {
      // Either the subscriber's method has failed, or the subscriber has no method for notices of
      // missed messages. In both cases, go on with the next message.
      if (!none) {
        owner_.log().Warning(
            "a subscriber failed to handle a message, and gets the next one",
            {{"topic", topic_}, {"to", to->id.ToString()}, {"error", Words(error)}});
      }
      OnDelivered(*to, sending, delivers, nullptr);
      continue;
    }
    if (sending.pause == absl::ZeroDuration()) {
      owner_.log().Debug("a subscriber cannot be reached",
                         {{"topic", topic_}, {"to", to->id.ToString()}, {"error", Words(error)}});
    }
    if (GivesUp(*to, sending)) {
      owner_.log().Info("an observer that cannot be reached is no subscriber any more",
                        {{"topic", topic_}, {"observer", to->id.ToString()}});
      auto out = work_.InTurn([this, serial] {
        if (const auto* gone = book_.Find(serial)) book_.Unsubscribe(ActorId(gone->id));
      });
      co_await out;
      continue;
    }
    sending.pause = kDeliverAgain.Next(sending.pause);
    sending.unreached += sending.pause;
    auto pause = work_.Pause(sending.pause);
    co_await pause;
  }
}

void TopicDelivery::OnDelivered(const TopicSubscriber& to, Sending& sending, uint64_t delivers,
                                const Payload* results) {
  sending.pause = absl::ZeroDuration();
  sending.unreached = absl::ZeroDuration();
  if (delivers == 0) {
    sending.noticed = true;
  } else if (to.is_reader() && results != nullptr) {
    uint64_t next = 0;
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] {
                   capnp::FlatArrayMessageReader message(results->words());
                   next = message.getRoot<schema::TopicReader::DeliverResults>().getNext();
                 })) {
      owner_.log().Warning("a reader's answer cannot be read",
                           {{"topic", topic_}, {"error", Words(*e)}});
    }
    // A TopicReader may ask for a message that is deleted or not published yet. The topic then
    // continues with the nearest message that exists.
    sending.delivered = std::clamp(next, delivers + 1, book_.next()) - 1;
  } else {
    sending.delivered = std::max(sending.delivered, delivers);
  }
  owner_.OnProgress();
}

bool TopicDelivery::GivesUp(const TopicSubscriber& to, const Sending& sending) const {
  return to.is_observer() && sending.unreached > kObserverPatience;
}

void TopicDelivery::NoteInBook() {
  for (auto it = sending_.begin(); it != sending_.end();) {
    auto& [serial, sending] = *it;
    if (book_.Find(serial) == nullptr) {
      it = sending.busy ? std::next(it) : sending_.erase(it);
      continue;
    }
    book_.Delivered(serial, sending.delivered);
    if (std::exchange(sending.noticed, false)) book_.EndNotice(serial);
    ++it;
  }
}

void TopicDelivery::Forget(const TopicSubscriber& left) {
  work_.Forget(NumberedCall::IdOf(left.serial, 0, 0),
               NumberedCall::IdOf(left.serial, UINT64_MAX, 1));
}

}  // namespace troupe
