#include "troupe/patterns/topics/topic_waits.h"

#include <map>
#include <utility>

#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/activation/deep_part.h"
#include "troupe/actors/authorizer.h"
#include "troupe/actors/calls/wait_method.h"
#include "troupe/patterns/topics/topic_methods.h"
#include "troupe/patterns/topics/topic_reader.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/tasks.h"

namespace troupe {
namespace {

constexpr size_t kWaitBytesMax = 128;

bool HasNewsFor(TopicPlace place, const Payload& results) {
  capnp::FlatArrayMessageReader message(results.words());
  return SpanIn(message.getRoot<schema::Topic::ReadResults>()).end() != place;
}

// All that a waiting call learns is the answer of an ordinary Topic.read. So it is judged like one,
// and sees nothing that could still be undone.
class TopicWaits final : public ShardPart {
 public:
  explicit TopicWaits(ActivationShard& shard) : shard_(shard) {}
  ~TopicWaits() noexcept override {}

  void OnMap() override {}

  void OnShardCall(kj::Own<InboundCall>& offered) override {
    auto call = kj::mv(offered);
    auto served = kj::evalNow([&] { return Begin(*call); });
    InboundCall& open = *call;
    tasks_.add(served
                   .then([&open](Payload&& results) { open.Finish(std::move(results)); },
                         [&open](kj::Exception&& error) { open.Finish(kj::mv(error)); })
                   .attach(kj::mv(call)));
  }

  void Wake(const std::string& key) {
    const auto topic = topics_.find(key);
    if (topic == topics_.end()) return;
    topic->second.reads.clear();
    for (auto& [reader, waiter] : topic->second.waiters) {
      waiter.has_news = true;
      waiter.Wake();
    }
  }

 private:
  struct Waiter {
    absl::Time until;
    bool has_news = false;  // The topic may have changed since the last read began.
    kj::Own<kj::PromiseFulfiller<void>> sleep;

    void Wake() {
      if (sleep.get() != nullptr) sleep->fulfill();
    }
  };
  struct Awaited {
    std::multimap<uint64_t, Waiter> waiters;  // By TopicWait.reader.
    // The reads since the last change, by place. Nearly always, all waiters have the same place.
    std::map<std::pair<uint64_t, uint64_t>, kj::ForkedPromise<Payload>> reads;
  };

  absl::Time Now() { return shard_.host.clock().Now(); }

  kj::Promise<Payload> Begin(const InboundCall& call) {
    const ActorId& topic = call.header().actor;
    if (topic.type != capnp::typeId<schema::Topic>() || call.params().size_bytes() > kWaitBytesMax)
      return Failed("expected a TopicWait for an actor of the type Topic");
    capnp::FlatArrayMessageReader message(call.params().words());
    const auto in = message.getRoot<schema::TopicWait>();
    if (in.getCancel()) {
      Cancel(topic.key, in.getReader());
      return EmptyResults();
    }
    if (shard_.worker.router().nearly_full())
      return Overloaded("too many calls are unanswered; read the topic again later");
    return Serve(call, {in.getLog(), in.getFrom()}, in.getReader()).AsPromise();
  }

  void Cancel(const std::string& key, uint64_t reader) {
    const auto topic = topics_.find(key);
    if (topic == topics_.end()) return;
    for (auto [at, end] = topic->second.waiters.equal_range(reader); at != end; ++at) {
      at->second.until = absl::InfinitePast();
      at->second.Wake();
    }
  }

  Task<Payload> Serve(const InboundCall& call, TopicPlace place, uint64_t reader) {
    const auto topic = topics_.try_emplace(call.header().actor.key).first;
    const auto entry = topic->second.waiters.emplace(reader, Waiter());
    KJ_DEFER({
      topic->second.waiters.erase(entry);
      if (topic->second.waiters.empty()) topics_.erase(topic);
    });
    Waiter& waiter = entry->second;
    waiter.until = std::min(call.deadline() - kDeadlineWithoutWait, Now() + kTopicWaitMax);
    auto read = ReadFor(call, place);
    for (;;) {
      Payload results = co_await read;
      if (HasNewsFor(place, results) || Now() >= waiter.until) co_return results;
      results = Payload::Copy(results.words());  // Lets go of a larger buffer.
      auto sleep = Sleep(waiter);
      co_await sleep;
      if (!std::exchange(waiter.has_news, false)) co_return results;
      auto refusal = WhyNoLonger(call.header());
      read = refusal ? kj::Promise<Payload>(*std::move(refusal))
                     : ReadForAll(topic->second, call.header().actor, place);
    }
  }

  // The rights may have changed during a wait, and the shared read is not judged.
  std::optional<kj::Exception> WhyNoLonger(const CallHeader& call) const {
    if (authorizer_ == nullptr || !call.metadata.Find(kReadByNode).empty()) return std::nullopt;
    return authorizer_->WhyNot(call.metadata, {Right::Kind::kMethod, call.actor.type, "Topic",
                                               call.actor.key, "Topic.read"});
  }

  kj::Promise<void> Sleep(Waiter& waiter) {
    if (waiter.has_news) return kj::READY_NOW;
    auto woken = kj::newPromiseAndFulfiller<void>();
    waiter.sleep = kj::mv(woken.fulfiller);
    return woken.promise.exclusiveJoin(shard_.host.timer().afterDelay(ToKj(waiter.until - Now())));
  }

  kj::Promise<Payload> ReadFor(const InboundCall& call, TopicPlace place) {
    const CallHeader& header = call.header();
    if (!header.metadata.Find(kReadByNode).empty()) return ReadAsNode(header.actor, place);
    return Read(for_clients_, {.actor = header.actor, .metadata = header.metadata}, place);
  }

  kj::Promise<Payload> ReadForAll(Awaited& awaited, const ActorId& topic, TopicPlace place) {
    const std::pair key(place.log, place.next);
    if (!awaited.reads.contains(key)) awaited.reads.emplace(key, ReadAsNode(topic, place).fork());
    return awaited.reads.at(key).addBranch();
  }

  kj::Promise<Payload> ReadAsNode(const ActorId& topic, TopicPlace place) {
    return Read(for_nodes_, {.actor = topic, .by_actor = true}, place);
  }

  kj::Promise<Payload> Read(Router::Caller& caller, CallHeader header, TopicPlace place) {
    header.interface_id = capnp::typeId<schema::Topic>();
    header.method_id = kTopicRead;
    OutgoingMessage message;
    auto params = message.root().initAs<schema::Topic::ReadParams>();
    params.setLog(place.log);
    params.setFrom(place.next);
    return caller.Call(std::move(header), message.Take(), Now() + kDeadlineWithoutWait / 2);
  }

  ActivationShard& shard_;
  const Authorizer* const authorizer_ = AuthorizerOf(shard_.worker.registry());
  // Two callers, so that a flood of clients delays no push.
  Router::Caller for_clients_{shard_.worker.router()};
  Router::Caller for_nodes_{shard_.worker.router()};
  std::map<std::string, Awaited> topics_;
  Tasks tasks_{shard_.host.log(), "a read of a topic could not be answered"};
};

}  // namespace

void WakeReaders(ActorSelf& topic) {
  if (ShardPart* waits = topic.shard.PartOf(Topics::kTable))
    static_cast<TopicWaits*>(waits)->Wake(topic.id.key);
}

std::shared_ptr<ShardPart> MakeTopicWaits(ActivationShard& shard) {
  return std::make_shared<TopicWaits>(shard);
}

}  // namespace troupe
