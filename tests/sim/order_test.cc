// Tests that one caller's calls to one actor keep their order in the hardest case: calls that are
// sent again shortly before their deadline (docs/protocol.md P6.9).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "capnp/rpc-twoparty.h"
#include "cluster_fixture.h"
#include "door.capnp.h"
#include "mutating.h"
#include "troupe/actors/gateway.capnp.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

// A call of DoorActor::addLater() is answered only when the test calls Open().
struct Door {
  std::vector<kj::Own<kj::PromiseFulfiller<void>>> waiting;
  bool refuses = false;  // If true, new actor objects fail to activate.
  void Open() {
    for (auto& one : std::exchange(waiting, {})) one->fulfill();
  }
};

class DoorActor final : public Actor<Doorkeeper, DoorkeeperState> {
 public:
  explicit DoorActor(Door& door) : door_(door) {}

 private:
  Task<void> OnActivate() override {
    return door_.refuses ? kj::Promise<void>(KJ_EXCEPTION(FAILED, "told to refuse"))
                         : kj::Promise<void>(kj::READY_NOW);
  }
  kj::Promise<void> add(AddContext call) override {
    call.getResults().setValue(value_ += call.getParams().getBy());
    return kj::READY_NOW;
  }
  kj::Promise<void> addLater(AddLaterContext call) override {
    auto paf = kj::newPromiseAndFulfiller<void>();
    door_.waiting.push_back(kj::mv(paf.fulfiller));
    return paf.promise.then(
        [this, call]() mutable { call.getResults().setValue(value_ += call.getParams().getBy()); });
  }
  void Save(DoorkeeperState::Builder out) const override { out.setValue(value_); }
  void Load(DoorkeeperState::Reader in) override { value_ = in.getValue(); }

  Door& door_;
  uint64_t value_ = 0;
};

class OrderTest : public ClusterFixture {
 protected:
  void StartDoors(size_t workers = 1) {
    registry_.Host<DoorActor>([this] { return std::make_unique<DoorActor>(door_); });
    Start({"a", "b", "c"}, {.seed = GetParam(), .workers = workers});
    primary_ = cluster_->PrimaryOf({capnp::typeId<Doorkeeper>(), "x"});
  }
  // Makes three calls: the first one occupies the actor, the second one has a short deadline, and
  // the third one a long deadline. The second and the third add 10 and 100, so their results show
  // which ran first.
  void CallThree() {
    StartDoors();
    auto first = client_->Get<Doorkeeper>("x").addLaterRequest();
    first.setBy(1);
    Note(first.send().then([](auto&& reply) { return reply.getValue(); }), held_);
    Note(Add(10, kShort), early_);
    Note(Add(100, absl::Seconds(60)), late_);
    begun_ = cluster_->world().Now();
    cluster_->Run(absl::Milliseconds(100));
  }
  kj::Promise<uint64_t> Add(uint64_t by, absl::Duration deadline, const std::string& key = "x") {
    auto request = client_->Get<Doorkeeper>(key, {.deadline = deadline}).addRequest();
    request.setBy(by);
    return request.send().then([](auto&& reply) { return reply.getValue(); });
  }
  void Note(kj::Promise<uint64_t> promise, std::string& to) {
    tasks_.add(promise.then([&to](uint64_t value) { to = std::to_string(value); },
                            [&to](kj::Exception&& e) { to = Words(e); }));
  }
  // Makes two calls. The first one is refused and the second one runs, but both answers are lost on
  // their way.
  void RefuseFirst() {
    auto& world = cluster_->world();
    cluster_->Run(absl::Milliseconds(100));  // Waits until all links are up.
    world.SetLink(primary_, "client", {absl::Seconds(1), absl::Seconds(1)});
    door_.refuses = true;
    Note(Add(10, kShort), early_);
    cluster_->Run(absl::Milliseconds(100));
    Note(Add(100, kShort), late_);
    cluster_->Run(absl::Milliseconds(50));
    world.PartitionOneWay(primary_, "client");
    cluster_->Run(absl::Milliseconds(900));
    door_.refuses = false;
    cluster_->Run(absl::Milliseconds(250));
    world.ClearLink(primary_, "client");
    BreakLink();
    cluster_->Run(absl::Milliseconds(20));
    cluster_->Heal();
    ExpectAnswered(late_);
    ExpectAnswered(early_);
  }
  // Like RefuseFirst(), for several actors, but between the two calls the client becomes busy and
  // opens extra links, which lose nothing. Returns how many first calls ran after the second.
  size_t RefuseFirstAndOpenExtraLinks() {
    StartDoors(/*workers=*/3);
    cluster_->Run(absl::Milliseconds(100));
    std::vector<std::string> early(12), late(early.size());
    const auto call_each = [&](uint64_t by, std::vector<std::string>& answers) {
      for (size_t i = 0; i < answers.size(); ++i)
        Note(Add(by, kShort, std::to_string(i)), answers[i]);
      cluster_->Run(absl::Milliseconds(50));
    };
    const auto read_counters = [&](const std::string& prefix, int count) {
      for (int i = 0; i < count; ++i) {
        auto counter = client_->Get<Counter>(prefix + std::to_string(i % 200));
        tasks_.add(counter.getRequest().send().ignoreResult());
      }
      cluster_->Run(absl::Milliseconds(50));
    };
    for (const auto& node : cluster_->names())
      cluster_->world().ForgetConnections(node, "client", SimWays::kOne);
    door_.refuses = true;
    call_each(10, early);
    door_.refuses = false;
    read_counters("busy", 6000);
    cluster_->Run(absl::Milliseconds(300));
    call_each(100, late);
    read_counters("report", 200);  // These calls tell the shards which calls have ended.
    for (const auto& node : cluster_->names()) cluster_->world().ResetConnections("client", node);
    for (auto& answer : early) ExpectAnswered(answer);
    for (auto& answer : late) ExpectAnswered(answer);
    return static_cast<size_t>(std::ranges::count(early, "110"));
  }
  // Starts a cluster with the counter "x" at 1, and returns a node that is not its primary.
  std::string StartCounter() {
    Start({"a", "b", "c"});
    ClusterFixture::Add("x");
    primary_ = cluster_->PrimaryOf({capnp::typeId<Counter>(), "x"});
    return primary_ == "a" ? "b" : "a";
  }
  // Sends a read and then a write to `counter`. The primary's answers to `sender` are lost, so the
  // sender retries all that it has sent.
  void ReadAndWriteWithRetries(Counter::Client counter, const std::string& sender) {
    const auto value = [](auto&& reply) { return reply.getValue(); };
    cluster_->Await(counter.getRequest().send().then(value));  // The shard gets its leases.
    cluster_->world().PartitionOneWay(primary_, sender);
    Note(counter.getRequest().send().then(value), early_);
    auto write = counter.addRequest();
    write.setBy(1);
    Note(write.send().then(value), late_);
    cluster_->Run(absl::Milliseconds(20));
    cluster_->world().ResetConnections(sender, primary_);
    cluster_->Heal();
    ExpectAnswered(early_);
    ExpectAnswered(late_);
  }
  void ReadAndWriteByCapnp(const std::string& node) {
    auto& network = cluster_->world().machine("client").control().network();
    auto dialed = cluster_->Await(network.Dial(cluster_->AddressOf(node), kShort));
    capnp::TwoPartyClient rpc(*dialed.stream);
    auto asked = rpc.bootstrap().castAs<gateway::Node>().actorRequest();
    asked.setType(capnp::typeId<Counter>());
    asked.setKey(kj::StringPtr("x").asBytes());
    ReadAndWriteWithRetries(asked.send().getActor().castAs<Counter>(), node);
  }
  // Runs the cluster until `left` remains before the deadline of the second call.
  void RunUntilLeft(absl::Duration left) {
    cluster_->Run(begun_ + kShort - left - cluster_->world().Now());
  }
  void BreakLink() { cluster_->world().ResetConnections("client", primary_); }
  void ExpectAnswered(std::string& answer) {
    EXPECT_TRUE(cluster_->RunUntil([&] { return !answer.empty(); }, absl::Seconds(30)));
  }

  static constexpr auto kShort = absl::Seconds(10);
  Door door_;
  std::string primary_, held_, early_, late_;
  absl::Time begun_;
};

// The link breaks, and the client resends the second of three calls. The node now has two requests
// for this call, and the original expires 50 ms before the resent one. In these 50 ms the call must
// keep its place in the queue: the third call must not overtake it.
TEST_P(OrderTest, ACallThatWasSentAgainKeepsItsPlaceWhenTheTimeOfItsFirstArrivalIsUp) {
  CallThree();
  RunUntilLeft(absl::Seconds(1));
  BreakLink();
  RunUntilLeft(absl::Milliseconds(60));
  door_.Open();
  ExpectAnswered(late_);
  ExpectAnswered(early_);
  EXPECT_EQ(early_, "11");
  EXPECT_EQ(late_, "111");
}

// The second of three calls times out at the node, but the client does not get this error, because
// the link breaks. When the client sends the second call again, the third call has already run, so
// the second call must be refused.
TEST_P(OrderTest, ACallWhoseTimeWasUpDoesNotRunWhenItIsSentAgain) {
  CallThree();
  // Cuts the link only this late, because the client replaces a link that is silent for long.
  RunUntilLeft(absl::Seconds(1));
  cluster_->world().PartitionOneWay(primary_, "client");
  RunUntilLeft(absl::Milliseconds(40));
  door_.Open();
  cluster_->Run(absl::Milliseconds(5));
  BreakLink();
  cluster_->Heal();
  ExpectAnswered(late_);
  ExpectAnswered(early_);
  EXPECT_THAT(early_, HasSubstr("a later call of its caller has begun"));
  EXPECT_EQ(late_, "101");
  EXPECT_EQ(cluster_->Await(Add(0, kShort)), 101u);
}

// The second of three calls times out at the primary, the third call runs, and then the primary
// dies. Because the primary's clock is fast, the second call times out early. So the client has
// enough time to send the second call to the next primary, which must refuse it.
TEST_P(OrderTest, NorOnAnotherNode) {
  CallThree();
  cluster_->world().SetClockRate(primary_, 1.06);
  cluster_->world().PartitionOneWay(primary_, "client");
  RunUntilLeft(absl::Milliseconds(550));
  door_.Open();
  cluster_->Run(absl::Milliseconds(5));
  cluster_->Kill(primary_);
  ExpectAnswered(late_);
  ExpectAnswered(early_);
  EXPECT_THAT(early_, HasSubstr("a later call of its caller has begun"));
  EXPECT_EQ(late_, "101");
  EXPECT_EQ(cluster_->Await(Add(0, kShort)), 101u);
}

// The first call fails because the actor cannot be activated, but the client does not get this
// error. When the client sends the first call again, the second call has already run, so the first
// call must be refused.
TEST_P(OrderTest, ACallThatFoundNoObjectDoesNotRunBehindOneThatDid) {
  StartDoors();
  RefuseFirst();
  EXPECT_THAT(early_, HasSubstr("a later call of its caller has begun"));
  EXPECT_EQ(late_, "100");
}

TEST_P(OrderTest, WhatIsRunBehindWhatWasSentBehindItIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kOvertakenRuns);
  StartDoors();
  RefuseFirst();
  EXPECT_EQ(early_, "110");
  EXPECT_EQ(late_, "100");
}

TEST_P(OrderTest, ACallDoesNotOvertakeARefusedOneByAnExtraLink) {
  EXPECT_EQ(RefuseFirstAndOpenExtraLinks(), 0u);
}

TEST_P(OrderTest, ALaneThatChangesItsLinkWithCallsInFlightIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kLaneChangesLink);
  EXPECT_GT(RefuseFirstAndOpenExtraLinks(), 0u);
}

TEST_P(OrderTest, ARetriedReadDoesNotSeeItsClientsLaterWrite) {
  StartCounter();
  ReadAndWriteWithRetries(client_->Get<Counter>("x"), "client");
  EXPECT_EQ(early_, "1");
  EXPECT_EQ(late_, "2");
}

TEST_P(OrderTest, AWriteThatPassesAnOpenReadIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kChangePassesRead);
  StartCounter();
  ReadAndWriteWithRetries(client_->Get<Counter>("x"), "client");
  EXPECT_EQ(early_, "2");
}

TEST_P(OrderTest, ARetriedReadDoesNotSeeALaterWriteOfItsCapnpConnection) {
  ReadAndWriteByCapnp(StartCounter());
  EXPECT_EQ(early_, "1");
  EXPECT_EQ(late_, "2");
}

TEST_P(OrderTest, NorThroughANodeThatDoesNotHostTheType) {
  StartCounter();
  static const Registry no_types;  // It must outlive the cluster.
  cluster_->SetProgram("d", no_types);
  cluster_->Add("d");
  ASSERT_TRUE(cluster_->AwaitStable());
  primary_ = cluster_->PrimaryOf({capnp::typeId<Counter>(), "x"});
  ReadAndWriteByCapnp("d");
  EXPECT_EQ(early_, "1");
  EXPECT_EQ(late_, "2");
}

INSTANTIATE_TEST_SUITE_P(Seeds, OrderTest, ::testing::Range<uint64_t>(1, 4));

}  // namespace
}  // namespace troupe
