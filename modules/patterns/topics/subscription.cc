#include "troupe/patterns/subscription.h"

#include <algorithm>
#include <utility>

#include "capnp/schema.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/any_ref.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/client.h"
#include "troupe/actors/ref.h"
#include "troupe/patterns/topic.capnp.h"
#include "troupe/patterns/topics/topic_book.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// How often a subscription asks whether the topic still lists it. The topic removes a subscriber
// whose client has been away for long.
constexpr absl::Duration kAskTopicEvery = absl::Seconds(10);

using DeliverCall =
    capnp::CallContext<schema::TopicReader::DeliverParams, schema::TopicReader::DeliverResults>;

}  // namespace

// The state of a subscription: how far the client has read the topic, and the observer that gets
// the messages. The ReaderObject, which receives the messages from the topic, keeps this object
// alive.
class Subscription::Reading final : public kj::Refcounted {
 public:
  Reading(Client& client, ActorId topic, std::string name, ActorId observer,
          std::optional<uint64_t> from)
      : client_(client),
        topic_(std::move(topic)),
        name_(std::move(name)),
        observer_(std::move(observer)),
        next_(from.value_or(0)) {}

  // Sets the handle of the ReaderObject. The ReaderObject is an observer, too: the topic calls it,
  // and it passes the messages on to the user's observer.
  void Observe(kj::Own<ObserverPlace> place) { place_ = kj::mv(place); }

  kj::Promise<void> Ask(uint64_t from) {
    auto request = Topic().subscribeRequest();
    WriteActor(place_->name(), request.initSubscriber());
    request.setFrom(from);
    return request.send().then([this](auto&& results) -> kj::Promise<void> {
      const auto refused = results.getRefused();
      if (refused.size() > 0) return Overloaded({refused.begin(), refused.size()});
      if (log_ == 0 && (next_ == 0 || results.getNext() < next_)) next_ = results.getNext();
      return kj::READY_NOW;
    });
  }
  void KeepAsking() { asking_ = AskAgain().AsPromise().eagerlyEvaluate(nullptr); }

  Task<void> Deliver(DeliverCall call) {
    auto params = call.getParams();
    const bool other = log_ != params.getLog();
    // `next_` is the number of the next expected message. Reset it to this delivery's first message
    // in two cases:
    // - The log id has changed, so the topic has lost its state and counts from 1 again.
    // - This is the first delivery (`log_` is 0), and the user has asked for no start (`next_` is
    //   0) or for a start after this delivery's first message.
    if (other && (log_ != 0 || next_ == 0 || params.getFirst() < next_)) next_ = params.getFirst();
    log_ = params.getLog();
    if (params.getFirst() > next_) {
      const uint64_t count = params.getFirst() - std::exchange(next_, params.getFirst());
      missed_ += count;
      auto told = Run(MissedNotice(name_, count, next_));
      co_await told;
    }
    uint64_t number = params.getFirst();
    for (auto message : params.getMessages()) {
      if (number++ < next_) continue;
      next_ = number;
      auto run = Run(ReadMessage(message));
      co_await run;
    }
    call.getResults().setNext(next_);
  }

  // Unsubscribes and ends the ReaderObject. Does not wait for calls that are under way.
  void End() {
    asking_ = nullptr;
    if (place_.get() == nullptr) return;
    auto request = Topic().unsubscribeRequest();
    WriteActor(place_->name(), request.initSubscriber());
    request.send().ignoreResult().detach([](kj::Exception&&) {});
    auto place = kj::mv(place_);
    place->End();
  }

  uint64_t next() const { return next_; }
  uint64_t missed() const { return missed_; }

 private:
  schema::Topic::Client Topic() {
    return ReferTo(client_.Origin(), topic_, {}).castAs<schema::Topic>();
  }

  // Passes one message to the user's observer, as an ordinary call, so that the order is kept. An
  // error of the observer is ignored.
  kj::Promise<void> Run(TopicMessage call) {
    return client_.Origin()
        ->Call(observer_, call.interface_id, call.method_id, std::move(call.params),
               {.deadline = absl::Minutes(5)})
        .then([](Payload&&) {}, [](kj::Exception&&) {});
  }

  Task<void> AskAgain() {
    for (;;) {
      auto pause = client_.timer().afterDelay(ToKj(kAskTopicEvery));
      co_await pause;
      auto request = Topic().isSubscribedRequest();
      WriteActor(place_->name(), request.initSubscriber());
      auto asked = request.send().then([](auto&& results) { return results.getIs(); });
      auto is = co_await Settled(asked);
      if (!is.ok() || is.value()) continue;
      auto again = Ask(std::max<uint64_t>(1, next_));
      auto done = co_await Settled(again);  // After an error, the next round asks again.
      (void)done;
    }
  }

  Client& client_;
  const ActorId topic_;
  const std::string name_;
  const ActorId observer_;
  uint64_t log_ = 0;  // The log id of the topic, or 0 if it is not known yet.
  uint64_t next_;     // Number of the next message. 0: whichever message comes first.
  uint64_t missed_ = 0;
  kj::Own<ObserverPlace> place_;
  kj::Promise<void> asking_ = nullptr;
};

namespace {

class ReaderObject final : public ActorOf<schema::TopicReader> {
 public:
  explicit ReaderObject(kj::Own<Subscription::Reading> reading) : reading_(kj::mv(reading)) {}

 private:
  kj::Promise<void> deliver(DeliverContext call) override { return reading_->Deliver(call); }
  void SaveState(MessageRoot&) const override {}
  void LoadState(capnp::AnyPointer::Reader) override {}

  kj::Own<Subscription::Reading> reading_;
};

}  // namespace

Subscription::Subscription() noexcept = default;
Subscription::Subscription(kj::Own<Reading> reading) noexcept : reading_(kj::mv(reading)) {}
Subscription::Subscription(Subscription&&) noexcept = default;
Subscription& Subscription::operator=(Subscription&& other) noexcept {
  End();
  reading_ = kj::mv(other.reading_);
  return *this;
}
Subscription::~Subscription() noexcept { End(); }

void Subscription::End() {
  if (reading_.get() == nullptr) return;
  reading_->End();
  reading_ = nullptr;
}

uint64_t Subscription::next() const { return reading_.get() == nullptr ? 0 : reading_->next(); }
uint64_t Subscription::missed() const { return reading_.get() == nullptr ? 0 : reading_->missed(); }

Task<Subscription> Subscription::Begin(Client& client, ActorId topic, std::string name,
                                       ActorId observer, std::optional<uint64_t> from) {
  auto reading =
      kj::refcounted<Reading>(client, std::move(topic), std::move(name), std::move(observer), from);
  reading->Observe(client.Observe(capnp::typeId<schema::TopicReader>(),
                                  kj::heap<ReaderObject>(kj::addRef(*reading))));
  Subscription out(kj::mv(reading));
  auto asked = out.reading_->Ask(from ? std::max<uint64_t>(1, *from) : 0);
  co_await asked;
  out.reading_->KeepAsking();
  co_return kj::mv(out);
}

}  // namespace troupe
