// WorkerTest: one Worker, for which FakeControl stands in for the rest of the node.
#pragma once

#include "counter.h"
#include "gmock/gmock.h"
#include "troupe/actors/worker/worker.h"
#include "troupe/rpc/status.h"
#include "troupe/sim/sim_world.h"

namespace troupe {

inline constexpr uint16_t kAdd = 0, kNever = 5;

class FakeControl final : public WorkerControl {
 public:
  explicit FakeControl(SimWorld& world) : world_(world) {}
  void Propose(Command) override {}
  void Confirm(size_t, kj::Function<void(SharedMap)> done) override { done(map); }
  void OnEvidence(std::string, Boot, Evidence) override {}
  void OnTraffic(std::string, Boot) override {}
  void OnDiskFailure(std::string why) override { ADD_FAILURE() << why; }
  void ForwardParcels(size_t, std::string) override {}
  void ForwardMessages(size_t, ReplicaId, std::string) override {}
  void Forward(size_t, size_t, kj::Own<InboundCall> call) override {
    if (throw_next) {
      throw_next = false;
      Throw(Failed("told to throw"));
    }
    capnp::FlatArrayMessageReader reader(call->params().words());
    const uint64_t by = reader.getRoot<Counter::AddParams>().getBy();
    forwarded.push_back(by);
    kept_.push_back(kj::mv(call));
  }
  void Status(size_t, kj::Function<void(Payload)> done) override {
    statuses.push_back(kj::mv(done));
  }
  void OnNode(size_t, kj::Function<kj::Promise<void>(NodeSelf&)>, kj::Function<void()>) override {}

  void AnswerAll() {
    capnp::MallocMessageBuilder results;
    results.initRoot<Counter::AddResults>();
    AnswerAll(results);
  }
  void AnswerAll(capnp::MessageBuilder& results) {
    for (auto& call : std::exchange(kept_, {})) call->Finish(Payload::Of(results));
  }
  // Abandons all calls, as when the node ends.
  void Drop() {
    for (auto& call : kept_) call->Abandon();
    kept_.clear();
  }

  SharedMap map;
  bool throw_next = false;
  std::vector<uint64_t> forwarded;
  std::vector<kj::Function<void(Payload)>> statuses;

 private:
  SimWorld& world_;
  std::vector<kj::Own<InboundCall>> kept_;
};

inline ShardEntry WithoutPrimary(Epoch epoch) {
  ShardEntry entry;
  entry.epoch = epoch;
  entry.primary = 0;
  entry.state = ShardState::kNoPrimary;
  return entry;
}

class WorkerTest : public ::testing::Test {
 protected:
  WorkerTest()
      : world_(1), host_(world_.AddMachine("a").control()), control_(world_), errors_(host_.log()) {
    registry_.Host<CounterActor>();
    Founder founder;
    founder.name = "a";
    founder.nonce = {1, 2};
    founder.addresses = {world_.Ip("a") + ":7100"};
    founder.types = {{capnp::typeId<Counter>(), "Counter"}};
    auto founded = Found({1, 1}, {.replicas = 1, .shards = 2}, {founder});
    first_ = std::make_shared<const ClusterState>(founded);
    control_.map = first_;
    introduction_.node = "a";
    introduction_.boot = founded.FindNode("a")->boot;
    // Two workers share the shards; this one has shard 0.
    worker_ = kj::heap<Worker>(host_, registry_, control_,
                               WorkerOptions{.index = 0, .count = 2, .replica = {}}, introduction_);
  }
  ~WorkerTest() noexcept override {
    control_.Drop();
    tasks_ = nullptr;
    worker_ = nullptr;
  }

  std::string KeyIn(ShardId shard, int from = 0) {
    for (int i = from;; ++i) {
      std::string key = std::to_string(i);
      if (ShardOf(CounterId(key), 2) == shard) return key;
    }
  }
  void GiveMap() { worker_->OnMap(first_, introduction_); }
  SharedMap Next(SharedMap map, std::function<void(ClusterState&)> change) {
    ClusterState next = *map;
    ++next.version;
    change(next);
    return control_.map = std::make_shared<const ClusterState>(next);
  }
  Payload By(uint64_t by) {
    capnp::MallocMessageBuilder message;
    message.initRoot<Counter::AddParams>().setBy(by);
    return Payload::Of(message);
  }
  void Call(const std::string& key, uint64_t by) {
    if (!tasks_) tasks_ = std::make_unique<kj::TaskSet>(errors_);
    tasks_->add(worker_->origin()
                    ->Call(CounterId(key), capnp::typeId<Counter>(), kAdd, By(by), {})
                    .ignoreResult());
  }
  // Delivers a call as if it came from another process. Sets `outcome` once the call has ended.
  void Deliver(const std::string& key, uint16_t method, uint64_t sequence, uint64_t previous,
               std::string& outcome, absl::Duration limit = absl::Seconds(10)) {
    CallHeader header{
        .actor = CounterId(key),
        .interface_id = capnp::typeId<Counter>(),
        .method_id = method,
        .id = ClientCall{{7, 7}, sequence},
        .sending = {{7, 7}, ++sendings_, sequence, ActorKeyHash(CounterId(key)), previous}};
    worker_->Deliver(
        kj::heap<InboundCall>(header, By(method == kAdd ? 1 : 0), host_.clock().Now() + limit,
                              [&outcome](CallOutcome&& got) {
                                outcome = got.results() != nullptr ? "results"
                                          : got.moved() != nullptr ? "moved"
                                                                   : Words(*got.error());
                              }));
  }

  struct Errors final : kj::TaskSet::ErrorHandler {
    explicit Errors(const Log&) {}
    void taskFailed(kj::Exception&&) override {}
  };

  SimWorld world_;
  Host& host_;
  Registry registry_;
  FakeControl control_;
  Errors errors_;
  SharedMap first_;
  Introduction introduction_;
  uint64_t sendings_ = 0;
  kj::Own<Worker> worker_;
  std::unique_ptr<kj::TaskSet> tasks_;
};

}  // namespace troupe
