#include "troupe/patterns/topic_subscription.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/patterns/topics/topic_message.h"
#include "troupe/patterns/topics/topic_reader.h"
#include "troupe/runtime/fail.h"

namespace troupe {

struct TopicSubscription::Progress {
  std::atomic<uint64_t> next = 0;
  std::atomic<uint64_t> missed = 0;
};

// Reads the topic, and passes its messages to the observer.
class TopicSubscription::Reading final : public kj::Refcounted {
 public:
  Reading(Client& client, ActorId topic, std::string name, ActorId observer)
      : client_(client),
        reader_(ClientAccess(client).host(), ClientAccess(client).Origin(), std::move(topic)),
        name_(std::move(name)),
        observer_(std::move(observer)) {}

  Task<void> Begin(uint64_t from) {
    progress_->next = place_.next = from;
    auto read = reader_.Read(place_);
    TopicPage page = co_await read;
    if (ended_) co_await Fail(Disconnected("the client has ended"));
    running_ = Run(std::move(page)).AsPromise().eagerlyEvaluate(nullptr);
  }

  static void End(kj::Own<Reading> reading) {
    reading->ended_ = true;
    reading->reader_.Cancel();
    // The observer's method may end its own subscription, while Run() is on the stack.
    if (reading->calling_)
      kj::evalLater([] {}).attach(kj::mv(reading)).detach([](kj::Exception&&) {});
  }

  std::shared_ptr<const Progress> progress() const { return progress_; }

 private:
  Task<void> Run(TopicPage page) {
    for (;;) {
      const TopicSpan::Located located = page.span.Locate(place_);
      place_ = located.place;
      progress_->next = place_.next;
      if (located.missed) {
        progress_->missed += *located.missed;
        auto told = Pass(MissedNotice(name_, *located.missed, place_.next));
        co_await told;
      }
      for (TopicMessage& message : page.messages) {
        progress_->next = ++place_.next;
        auto passed = Pass(std::move(message));
        co_await passed;
      }
      auto awaited = reader_.Await(place_);
      page = co_await awaited;
    }
  }

  // An error of the observer is ignored.
  kj::Promise<void> Pass(TopicMessage call) {
    calling_ = true;
    KJ_DEFER(calling_ = false);
    auto called =
        ClientAccess(client_).Origin()->Call(observer_, call.interface_id, call.method_id,
                                             std::move(call.params), {.deadline = kDeadlineMax});
    if (ended_) return kj::NEVER_DONE;
    return called.then([](Payload&&) {}, [](kj::Exception&&) {});
  }

  Client& client_;
  TopicReader reader_;
  const std::string name_;
  const ActorId observer_;
  TopicPlace place_;
  const std::shared_ptr<Progress> progress_ = std::make_shared<Progress>();
  bool calling_ = false;
  bool ended_ = false;
  kj::Promise<void> running_ = nullptr;
};

TopicSubscription::TopicSubscription() noexcept = default;
TopicSubscription::TopicSubscription(TopicSubscription&&) noexcept = default;
TopicSubscription& TopicSubscription::operator=(TopicSubscription&&) noexcept = default;
TopicSubscription::~TopicSubscription() noexcept = default;

uint64_t TopicSubscription::next() const { return progress_ ? progress_->next.load() : 0; }
uint64_t TopicSubscription::missed() const { return progress_ ? progress_->missed.load() : 0; }

Task<TopicSubscription> TopicSubscription::Begin(Client& client, ActorId topic, std::string name,
                                                 ActorId observer, std::optional<uint64_t> from) {
  auto reading =
      kj::refcounted<Reading>(client, std::move(topic), std::move(name), std::move(observer));
  TopicSubscription out;
  out.progress_ = reading->progress();
  out.reading_ = ClientAccess(client).Tie(
      [reading = kj::addRef(*reading)]() mutable { Reading::End(kj::mv(reading)); });
  auto begun = reading->Begin(from ? std::max<uint64_t>(1, *from) : 0);
  co_await begun;
  co_return kj::mv(out);
}

}  // namespace troupe
