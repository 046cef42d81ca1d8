// Tests of LocalShard, ServingShard, ShardCommits and Activation, with no worker and no cluster:
// two replicas of one shard, between which the test carries the frames.
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <string>

#include "counter.h"
#include "gmock/gmock.h"
#include "troupe/actors/calls/router.h"
#include "troupe/actors/shard/local_shard.h"
#include "troupe/rpc/status.h"
#include "troupe/sim/sim_world.h"

namespace troupe::lone_shard {
namespace {

using ::testing::HasSubstr;

struct WorkerParts {
  Host& host;
  TurnSlice slice{host};
  Quarantine quarantine{0};
  Suspects suspects{0, host.recent_runs()};
  MemoryBudget budget = {};
  WorkerMemory memory{budget};
  Congestion congestion = {};
};

// Notes what its replica asks for. Its shard is memory-only, and its actors call no others.
class FakeWorker final : public ShardWorker,
                         private ShardDisk,
                         private ParcelSink,
                         private LinkPool::Watcher,
                         private Router::Surroundings {
 public:
  FakeWorker(WorkerParts& parts, const SharedMap& map, const Registry& registry, ReplicaId self)
      : ShardWorker(
            {parts.slice, parts.quarantine, parts.suspects, parts.memory, parts.congestion, map}),
        host_(parts.host),
        registry_(registry),
        quotas_(parts.budget),
        router_(host_, links_, *this, self) {}

  std::deque<ReplicaEffects::Outgoing> sent;
  std::optional<uint64_t> confirmation;

 private:
  void Send(const ReplicaEffects::Outgoing& outgoing) override { sent.push_back(outgoing); }
  void ConfirmRead(ShardId, uint64_t id) override { confirmation = id; }
  const Registry& registry() const override { return registry_; }
  Router& router() override { return router_; }
  ParcelSink& parcels() override { return *this; }
  Floors& floors() override { return floors_; }
  AnswerQuotas& quotas() override { return quotas_; }
  ShardDisk& disk() override { return *this; }
  const OpenWakes& open_wakes() const override { return wakes_; }
  CallTimes& TimesOf(uint64_t) override { return times_; }
  LogThrottle& retry_warnings() override { return warnings_; }
  absl::Time WallNow() const override { return host_.clock().WallNow(); }
  const std::string& node() const override { return node_; }
  std::string NameOf(const ActorId& actor) const override { return actor.ToString("Counter"); }
  bool Traces(const ActorId&) const override { return false; }

  void Propose(Command) override {}
  void Touch(ShardId) override {}
  void MarkDue(ShardId) override {}
  void Wake() override {}
  void DeliverSoon(ShardId) override {}
  void OnTurn(ShardId, const ActorId&) override {}
  void OnToldCallFailed() override {}
  void OnNewDeadLetter() override {}
  void Measure(InboundCall&, absl::Time) override {}
  void Trace(kj::Own<InboundCall>&) override {}
  void OnShardCall(const Module&, ServingShard&, kj::Own<InboundCall>&) override {}

  kj::Promise<void> Restore(ShardId, kj::Function<void(RestoredReplica&&)>) override {
    return kj::NEVER_DONE;
  }
  void Write(ShardId, const DiskWrite&) override {}
  void Read(ShardId, DiskRead, OnRead) override {}
  void Erase(ShardId) override {}
  bool WritesManyImages() const override { return false; }
  size_t open_reads() const override { return 0; }
  std::string* Send(const Parcel&) override { return nullptr; }
  void OnLinkUp(const std::string&, Link&) override {}
  void OnLinkFrame(const std::string&, Link&, Frame&) override {}
  void OnLinkDown(const std::string&, const LinkLoss&) override {}
  void DispatchHere(kj::Own<InboundCall>) override {}
  void NeedNewerMap(uint64_t) override {}

  Host& host_;
  const Registry& registry_;
  const std::string node_ = "a";
  Floors floors_{absl::Hours(1)};
  AnswerQuotas quotas_;
  OpenWakes wakes_;
  CallTimes times_{host_.clock(), host_.log(), "Counter"};
  LogThrottle warnings_{1, absl::Seconds(1)};
  LinkPool links_{host_, LinkKind::kData, 0, [] { return Introduction(); }, *this};
  Router router_;
};

class LoneShardTest : public ::testing::Test {
 protected:
  struct Replica {
    Replica(Host& host, const SharedMap& map, const Registry& registry, ReplicaId id)
        : id(id), parts{host}, worker(parts, map, registry, id), shard(host, worker, 0, id, {}) {}
    const ReplicaId id;
    WorkerParts parts;
    FakeWorker worker;
    LocalShard shard;
  };

  LoneShardTest() : world_(1), host_(world_.AddMachine("a").control()) {
    registry_.Host<CounterActor>();
    std::vector<Founder> founders(2);
    founders[0].name = "a";
    founders[1].name = "b";
    for (auto& founder : founders) founder.types = {{capnp::typeId<Counter>(), "Counter"}};
    map_ = std::make_shared<const ClusterState>(Found({7, 7}, {.shards = 1}, founders));
    a_.emplace(host_, map_, registry_, map_->nodes[0].boot);
    b_.emplace(host_, map_, registry_, map_->nodes[1].boot);
    Elect(*a_);
    Run(absl::Seconds(1));
  }
  ~LoneShardTest() noexcept override {
    a_.reset();
    b_.reset();
  }

  void Elect(const Replica& primary) {
    ClusterState map = *map_;
    map.version = std::max<uint64_t>(map.version + 1, 10);
    ShardEntry& entry = map.shards[0];
    entry.state = ShardState::kActive;
    entry.primary = primary.id;
    entry.isr = {a_->id, b_->id};
    ++entry.epoch;
    map_ = std::make_shared<const ClusterState>(map);
    for (Replica* replica : {&*a_, &*b_}) replica->shard.OnMap(*map_);
  }

  // Lets time pass. Batches get through only while `batches_pass_`.
  void Run(absl::Duration time) {
    for (const absl::Time end = Now() + time; Now() < end;) {
      world_.RunFor(absl::Milliseconds(10));
      Step(*a_, *b_);
      Step(*b_, *a_);
    }
  }
  void Step(Replica& from, Replica& to) {
    from.shard.TickNow(Now(), absl::ZeroDuration());
    if (ServingShard* serving = from.shard.serving()) serving->CheckDeadlines(Now());
    from.shard.EndLoopTurn(Now());
    for (const auto& outgoing : std::exchange(from.worker.sent, {}))
      to.shard.OnMessage(Now(), from.id, outgoing.message);
    if (const auto id = std::exchange(from.worker.confirmation, std::nullopt))
      from.shard.OnConfirmed(*id, *map_);
    if (batches_pass_) SendBatches(from, to);
  }
  void SendBatches(Replica& from, Replica& to) {
    std::string frame, answer;
    const auto into = [](std::string& out) {
      return
          [&out](FrameHead& head, std::string_view body) { out = ReplicaFrame::Join(head, body); };
    };
    Rounds rounds(to.id, into(frame));
    from.shard.CollectFor(Now(), rounds, SIZE_MAX);
    rounds.Flush();
    if (frame.empty()) return;
    const ReplicaFrame sent(frame);
    const TakenBatches taken = sent.TakeBatches(
        from.id, [&](const Batch& batch) { return to.shard.OnBatch(Now(), batch); });
    FrameWriter(into(answer)).Answer(sent.head(), taken);
    rounds.OnAnswer(ReplicaFrame(answer),
                    [&](const Receipt& receipt) { from.shard.OnReceipt(Now(), to.id, receipt); });
  }

  // The text is empty while the call is open. Then it is the counter's value, the error, or why the
  // call was sent back. A call with an earlier `sequence` is a retry.
  enum Method : uint16_t { kAdd = 0, kGet = 1, kFail = 2, kNever = 5, kUnknown = 99 };
  const std::string& Call(Replica& at, Method method, uint64_t sequence = 0) {
    std::string& text = outcomes_.emplace_back();
    const uint64_t number = outcomes_.size();
    if (sequence == 0) sequence = number;
    capnp::MallocMessageBuilder params;
    if (method == kAdd) params.initRoot<Counter::AddParams>().setBy(1);
    CallHeader header{.actor = CounterId("c"),
                      .interface_id = capnp::typeId<Counter>(),
                      .method_id = method,
                      .id = ClientCall{{1, 1}, sequence},
                      .sending = {.sender = {1, 1},
                                  .number = number,
                                  .sequence = sequence,
                                  .lane = sequence,
                                  .first_open = 1}};
    const auto note = [&text](CallOutcome&& outcome) { text = TextOf(outcome); };
    at.shard.Deliver(Now(),
                     kj::heap<InboundCall>(std::move(header),
                                           method == kAdd ? Payload::Of(params) : EmptyResults(),
                                           Now() + absl::Seconds(3), note));
    return text;
  }
  static std::string TextOf(const CallOutcome& outcome) {
    if (outcome.moved() != nullptr) return "sent back: " + outcome.moved()->text;
    if (outcome.error() != nullptr) return Words(*outcome.error());
    capnp::FlatArrayMessageReader results(outcome.results()->words());
    return std::to_string(results.getRoot<Counter::AddResults>().getValue());
  }
  absl::Time Now() const { return host_.clock().Now(); }

  static constexpr absl::Duration kMoment = absl::Milliseconds(50);
  SimWorld world_;
  Host& host_;
  Registry registry_;
  SharedMap map_;
  bool batches_pass_ = true;
  std::list<std::string> outcomes_;
  std::optional<Replica> a_, b_;
};

TEST_F(LoneShardTest, NoAnswerLeavesBeforeTheFollowerHasTheChange) {
  batches_pass_ = false;
  const std::string& write = Call(*a_, kAdd);
  const std::string& read = Call(*a_, kGet);
  const std::string& retry = Call(*a_, kAdd, 1);
  Run(kMoment);
  EXPECT_EQ(write + read + retry, "");
  EXPECT_FALSE(b_->shard.replica().store().Has(CounterId("c")));
  EXPECT_GT(a_->shard.StalledFor(Now()), absl::ZeroDuration());

  batches_pass_ = true;
  Run(kMoment);
  EXPECT_EQ(read, "1");
  EXPECT_EQ(retry, "1");
  EXPECT_TRUE(b_->shard.replica().store().Has(CounterId("c")));
  EXPECT_EQ(a_->shard.StalledFor(Now()), absl::ZeroDuration());
}

TEST_F(LoneShardTest, AnEpochLeavesNothingUnsafeToTheNextOfTheSameReplica) {
  Call(*a_, kAdd);
  Run(kMoment);
  batches_pass_ = false;
  const std::string& unsafe = Call(*a_, kAdd);
  const std::string& running = Call(*a_, kNever);
  const std::string& waiting = Call(*a_, kAdd);
  Elect(*a_);
  EXPECT_EQ(a_->shard.serving(), nullptr);
  for (const std::string* text : {&unsafe, &running, &waiting})
    EXPECT_THAT(*text, HasSubstr("sent back"));

  batches_pass_ = true;
  Run(absl::Seconds(1));
  const std::string& read = Call(*a_, kGet);
  Run(kMoment);
  EXPECT_EQ(read, "1");
}

TEST_F(LoneShardTest, TheNextPrimaryAnswersARetryWithoutRunningIt) {
  Call(*a_, kAdd);
  Run(kMoment);
  EXPECT_THAT(Call(*b_, kAdd, 1), HasSubstr("sent back: shard 0 is led by"));
  Elect(*b_);
  Run(absl::Seconds(1));
  const std::string& retry = Call(*b_, kAdd, 1);
  const std::string& next = Call(*b_, kAdd);
  Run(kMoment);
  EXPECT_EQ(retry, "1");
  EXPECT_EQ(next, "2");
}

TEST_F(LoneShardTest, AMoveParksCallsUntilItsEpochEnds) {
  ASSERT_TRUE(a_->shard.BeginMove(b_->id));
  Run(kMoment);
  ASSERT_TRUE(a_->shard.serving()->phase().moving);
  const std::string& parked = Call(*a_, kAdd);
  Run(kMoment);
  EXPECT_EQ(parked, "");
  EXPECT_EQ(a_->shard.serving()->activations().size(), 0U);
  Elect(*b_);
  EXPECT_THAT(parked, HasSubstr("sent back"));
}

TEST_F(LoneShardTest, AFailedMethodLeavesNoChange) {
  const std::string& failed = Call(*a_, kFail);
  const std::string& read = Call(*a_, kGet);
  Run(kMoment);
  EXPECT_THAT(failed, HasSubstr("told to fail"));
  EXPECT_EQ(read, "0");
}

TEST_F(LoneShardTest, RefusesAnUnknownMethodWithoutActivatingTheActor) {
  EXPECT_THAT(Call(*a_, kUnknown), HasSubstr("with a method 99"));
  EXPECT_EQ(a_->shard.serving()->activations().size(), 0U);
}

TEST_F(LoneShardTest, RefusesTheFirstCallBeyondAFullMailbox) {
  Call(*a_, kNever);
  for (size_t i = 0; i < kMailboxMax; ++i) ASSERT_EQ(Call(*a_, kAdd), "") << i;
  EXPECT_THAT(Call(*a_, kAdd), HasSubstr("the mailbox of Counter/c is full"));
}

}  // namespace
}  // namespace troupe::lone_shard
