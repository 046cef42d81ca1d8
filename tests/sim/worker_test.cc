// Tests of one Worker, which is one event loop of a node. FakeControl stands in for the rest of the
// node.
#include "troupe/actors/worker/worker.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "capnp/rpc-twoparty.h"
#include "counter.h"
#include "troupe/actors/calls/call_wire.h"
#include "troupe/actors/gateway.capnp.h"
#include "troupe/rpc/link_rpc.h"
#include "troupe/rpc/status.h"
#include "troupe/sim/sim_world.h"
#include "worker_fixture.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;

TEST_F(WorkerTest, ServesTheShardsOfItsIndex) {
  GiveMap();
  world_.RunFor(absl::Seconds(1));
  std::string outcome;
  Deliver(KeyIn(0), kAdd, 1, 0, outcome);
  world_.RunFor(absl::Seconds(1));
  EXPECT_EQ(outcome, "results");
}

TEST_F(WorkerTest, GoesOnWhenOneTickThrows) {
  GiveMap();
  world_.RunFor(absl::Seconds(1));
  CallHeader header{.actor = CounterId(KeyIn(0)),
                    .interface_id = capnp::typeId<Counter>(),
                    .method_id = kNever,
                    .id = ClientCall{{8, 8}, 1},
                    .sending = {{8, 8}, 1, 1}};
  worker_->Deliver(kj::heap<InboundCall>(header, By(0), host_.clock().Now() + absl::Seconds(1),
                                         [](CallOutcome&&) { Throw(Failed("told to throw")); }));
  // When the call's deadline passes, the worker calls the lambda above, which throws.
  world_.RunFor(absl::Seconds(2));
  std::string outcome;
  Deliver(KeyIn(0, 1000), kNever, 1, 0, outcome, absl::Seconds(1));
  world_.RunFor(absl::Seconds(2));
  EXPECT_THAT(outcome, ::testing::HasSubstr("is still running at its deadline"));
}

TEST_F(WorkerTest, SendsTheOtherLanesWhenOneCannotBeSent) {
  Call(KeyIn(1), 1);
  Call(KeyIn(1, 1000), 2);
  // Both calls wait, because the worker has no cluster map yet.
  world_.RunFor(absl::Milliseconds(100));
  control_.throw_next = true;
  GiveMap();
  EXPECT_THAT(control_.forwarded, ElementsAre(2));
  world_.RunFor(absl::Milliseconds(100));
  EXPECT_THAT(control_.forwarded, ElementsAre(2, 1));
}

TEST_F(WorkerTest, RunsNoCallBehindOneThatFoundNoReplica) {
  auto without = Next(first_, [](ClusterState& map) { map.shards[0] = WithoutPrimary(1); });
  worker_->OnMap(without, introduction_);
  std::string first, second, other, again;
  Deliver(KeyIn(0), kAdd, 1, 0, first);
  EXPECT_EQ(first, "moved");
  worker_->OnMap(Next(without,
                      [this](ClusterState& map) {
                        map.shards[0] = first_->shards[0];
                        map.shards[0].epoch = 2;
                      }),
                 introduction_);
  world_.RunFor(absl::Seconds(1));
  Deliver(KeyIn(0), kAdd, 2, 1, second);
  Deliver(KeyIn(0, 1000), kAdd, 3, 0, other);
  world_.RunFor(absl::Milliseconds(100));
  EXPECT_EQ(second, "moved") << "the call was sent after the first one in the same lane";
  EXPECT_EQ(other, "results") << "a call in another lane must not be refused";
  Deliver(KeyIn(0), kAdd, 1, 0, again);
  world_.RunFor(absl::Milliseconds(100));
  EXPECT_EQ(again, "results");
}

TEST_F(WorkerTest, DropsAReplicaThatTheMapHasTakenAway) {
  GiveMap();
  world_.RunFor(absl::Seconds(1));
  std::string outcome;
  Deliver(KeyIn(0), kAdd, 1, 0, outcome);
  world_.RunFor(absl::Seconds(1));
  EXPECT_EQ(worker_->status().stored_actors, 1u);
  worker_->OnMap(Next(first_, [](ClusterState& map) { map.shards[0] = WithoutPrimary(2); }),
                 introduction_);
  world_.RunFor(absl::Seconds(9));
  EXPECT_EQ(worker_->status().stored_actors, 1u);
  world_.RunFor(absl::Seconds(2));
  EXPECT_EQ(worker_->status().stored_actors, 0u);
}

constexpr size_t kHeldBytes = 2000;  // Enough for three small calls.

// Adds a client machine, from which the tests connect to the worker.
class WorkerLimitsTest : public WorkerTest, private Link::Receiver {
 protected:
  ~WorkerLimitsTest() noexcept override {}
  WorkerLimitsTest() {
    auto& machine = world_.AddMachine("client");
    client_ = &machine.control();
    listener_ = std::move(host_.network().Listen(Address())).value();
    Again({.client_sessions = 2,
           .gateway_connections = 1,
           .hellos = 2,
           .session_calls = 3,
           .held_call_bytes = kHeldBytes,
           .status_pulls = 2});
    GiveMap();
    accepting_ = AcceptLoop().eagerlyEvaluate(nullptr);
    world_.RunFor(absl::Seconds(1));
  }
  std::string Address() { return world_.Ip("a") + ":7100"; }
  void Again(WorkerLimits limits) {
    worker_ = nullptr;
    const WorkerOptions options{.index = 0, .count = 2, .replica = {}, .limits = limits};
    memory_ = options.memory;
    worker_ = kj::heap<Worker>(host_, registry_, control_, options, introduction_);
  }
  kj::Promise<void> AcceptLoop() {
    return listener_->Accept().then([this](Accepted&& accepted) {
      auto& stream = *accepted.stream;
      greeting_.push_back(
          ReadGreeting(host_, stream)
              .then([this, stream = kj::mv(accepted.stream)](Greeting&& greeting) mutable {
                auto detached = host_.network().Detach(kj::mv(stream));
                if (greeting.kind == Greeting::Kind::kTroupe) {
                  worker_->OnDataStream(kj::mv(detached), "client");
                } else {
                  worker_->OnOtherStream(kj::mv(detached), "peer", greeting.first_bytes);
                }
              })
              .eagerlyEvaluate([](kj::Exception&&) {}));
      return AcceptLoop();
    });
  }
  template <typename T>
  T Await(kj::Promise<T> promise) {
    std::optional<T> result;
    auto waiting = promise.then([&result](T&& value) { result.emplace(kj::mv(value)); })
                       .eagerlyEvaluate(nullptr);
    EXPECT_TRUE(world_.RunUntil([&] { return result.has_value(); }, absl::Seconds(10)));
    return kj::mv(*result);
  }
  DialedLink DialAsClient(Introduction ours = {}) {
    ours.role = Role::kClient;
    ours.node = "client";
    return Await(DialLink(*client_, Address(), LinkKind::kData, 0, ours, absl::Seconds(2)));
  }
  void SendCall(Link& link, uint64_t number, ShardId shard, uint16_t method,
                uint64_t interface_id = capnp::typeId<Counter>()) {
    CallHeader header{.actor = CounterId(KeyIn(shard)),
                      .interface_id = interface_id,
                      .method_id = method,
                      .id = ClientCall{{7, 7}, number},
                      .sending = {{7, 7}, number, number, number}};
    troupe::SendCall(link.stream(), number, header, absl::Seconds(20),
                     By(method == kNever ? 0 : number));
  }
  std::string TypesThrough(kj::AsyncIoStream& stream) {
    capnp::TwoPartyClient client(stream);
    auto node = client.bootstrap().castAs<gateway::Node>();
    return Await(node.typesRequest().send().then([](auto&&) { return std::string("types"); },
                                                 [](kj::Exception&& e) { return Words(e); }));
  }
  void ShowSecret(Link& link, const Id128& secret) {
    capnp::MallocMessageBuilder message;
    auto out = message.initRoot<wire::ObserveFrame>().initSecret();
    out.setHi(secret.hi);
    out.setLo(secret.lo);
    link.stream().Send(wire::KIND_OBSERVE, message);
    world_.RunFor(absl::Milliseconds(100));
  }
  // A call to an observer (an object in a client). `outcome` is "pending" until the call ends.
  struct Push {
    std::string outcome = "pending";
    kj::Promise<void> waiting = nullptr;
  };
  std::unique_ptr<Push> CallObserverOf(const Id128& secret) {
    auto push = std::make_unique<Push>();
    const ObserverKey key{ObserverClient(secret), /*worker=*/0, 1};
    push->waiting = worker_->origin()
                        ->Call(CounterId(key.Encode()), capnp::typeId<Counter>(), kAdd, By(1), {})
                        .then([&out = push->outcome](Payload&&) { out = "answered"; },
                              [&out = push->outcome](kj::Exception&& e) { out = Words(e); })
                        .eagerlyEvaluate(nullptr);
    world_.RunFor(absl::Milliseconds(100));
    return push;
  }
  void OnFrame(Link& link, Frame& frame) override {
    if (frame.kind() == wire::KIND_RPC) return link.rpc().Take(frame);
    if (frame.kind() == wire::KIND_CALL) {
      ++pushes_[&link];
      if (answers_pushes_) {
        const uint64_t number = CallReader(frame.flat_header()).number();
        SendAnswer(link.stream(), number, EmptyResults(), 0);
      }
    }
    if (frame.kind() != wire::KIND_ANSWER) return;
    const CallOutcome outcome = ReadAnswer(frame).outcome;
    if (const auto* error = outcome.error()) failures_.push_back(Words(*error));
    results_ += outcome.results() != nullptr;
  }
  void OnEnd(Link&, LinkEnd, std::string) override { ended_ = true; }
  Link::Receiver& receiver() { return *this; }

  std::shared_ptr<MemoryBudget> memory_;
  Host* client_;
  kj::Own<Listener> listener_;
  kj::Promise<void> accepting_ = nullptr;
  std::vector<kj::Promise<void>> greeting_;
  std::vector<std::string> failures_;
  int statuses_ = 0, results_ = 0;
  std::map<Link*, int> pushes_;
  bool answers_pushes_ = true;
  bool ended_ = false;
};

TEST_F(WorkerLimitsTest, ObserversAreCalledOnlyOnALinkThatHasShownTheirSecret) {
  const Id128 secret{5, 6};
  auto stranger = DialAsClient();
  stranger.link->Start(receiver());
  EXPECT_THAT(CallObserverOf(secret)->outcome, ::testing::HasSubstr("is not connected to node"));
  // A node calls a client's observers only over a link on which the client's secret was sent.
  // Sending the client's id instead must not work: the id is public, because all refs to the
  // client's observers contain it.
  ShowSecret(*stranger.link, ObserverClient(secret));
  ShowSecret(*stranger.link, {6, 5});
  EXPECT_THAT(CallObserverOf(secret)->outcome, ::testing::HasSubstr("is not connected to node"));
  EXPECT_EQ(CallObserverOf({6, 5})->outcome, "answered");

  auto client = DialAsClient();
  client.link->Start(receiver());
  ShowSecret(*client.link, secret);
  EXPECT_EQ(CallObserverOf(secret)->outcome, "answered");
  EXPECT_EQ(pushes_[client.link.get()], 1);
  EXPECT_EQ(pushes_[stranger.link.get()], 1);
}

TEST_F(WorkerLimitsTest, TheNewestLinkOfAClientHasItsObservers) {
  const Id128 secret{5, 6};
  auto first = DialAsClient(), second = DialAsClient();
  first.link->Start(receiver());
  second.link->Start(receiver());
  ShowSecret(*first.link, secret);
  answers_pushes_ = false;
  auto under_way = CallObserverOf(secret);
  EXPECT_EQ(under_way->outcome, "pending");
  ShowSecret(*second.link, secret);
  EXPECT_THAT(under_way->outcome, ::testing::HasSubstr("the call may have reached it"));
  // This answer comes too late: nobody waits for it any more.
  SendAnswer(first.link->stream(), 1, EmptyResults(), 0);
  answers_pushes_ = true;
  EXPECT_EQ(CallObserverOf(secret)->outcome, "answered");
  EXPECT_EQ(pushes_[first.link.get()], 1);
  EXPECT_EQ(pushes_[second.link.get()], 1);
  first.link = {};
  world_.RunFor(absl::Milliseconds(100));
  EXPECT_EQ(CallObserverOf(secret)->outcome, "answered");
}

// A client cannot answer a call to another client's observer (an object in that client) by guessing
// the number of the call. If a client sends results that are not a valid message, its link is
// ended.
TEST_F(WorkerLimitsTest, AClientAnswersOnlyWhatItWasAsked) {
  const Id128 secret{5, 6};
  auto client = DialAsClient(), stranger = DialAsClient();
  client.link->Start(receiver());
  stranger.link->Start(receiver());
  ShowSecret(*client.link, secret);
  ShowSecret(*stranger.link, {6, 5});
  answers_pushes_ = false;
  auto under_way = CallObserverOf(secret);
  for (uint64_t number = 0; number < 10; ++number) {
    SendAnswer(stranger.link->stream(), number, EmptyResults(), 0);
  }
  world_.RunFor(absl::Milliseconds(100));
  EXPECT_EQ(under_way->outcome, "pending");
  EXPECT_FALSE(ended_);
  SendAnswer(client.link->stream(), 1, Moved{9, "elsewhere"}, 0);
  world_.RunFor(absl::Milliseconds(100));
  EXPECT_THAT(under_way->outcome, ::testing::HasSubstr("did not take the call"));
  EXPECT_EQ(pushes_[client.link.get()], 1);
  under_way = CallObserverOf(secret);
  const capnp::word junk[2] = {};
  SendAnswer(client.link->stream(), 2, Payload::Copy(kj::arrayPtr(junk, 2)), 0);
  world_.RunFor(absl::Milliseconds(100));
  EXPECT_TRUE(ended_);
  EXPECT_THAT(under_way->outcome, ::testing::HasSubstr("the call may have reached it"));
}

TEST_F(WorkerLimitsTest, AClientTooManyIsRefusedAndTold) {
  auto first = DialAsClient(), second = DialAsClient(), third = DialAsClient();
  EXPECT_NE(first.link.get(), nullptr);
  EXPECT_NE(second.link.get(), nullptr);
  EXPECT_EQ(third.refused, wire::Refusal::Reason::BUSY);
  EXPECT_THAT(third.detail, ::testing::HasSubstr("at most 2 can be connected"));
  first.link = {};
  world_.RunFor(absl::Milliseconds(100));
  EXPECT_NE(DialAsClient().link.get(), nullptr)
      << "a client that disconnects must make room for another one";
}

TEST_F(WorkerLimitsTest, ExtraLinksLeaveHalfOfTheRoomToFirstLinks) {
  Introduction extra;
  extra.is_extra = true;
  auto first = DialAsClient(extra), second = DialAsClient(extra), third = DialAsClient();
  EXPECT_NE(first.link.get(), nullptr);
  EXPECT_EQ(second.refused, wire::Refusal::Reason::BUSY);
  EXPECT_NE(third.link.get(), nullptr);
}

TEST_F(WorkerLimitsTest, AGatewayConnectionTooManyIsTold) {
  auto first = Await(client_->network().Dial(Address(), absl::Seconds(1)));
  auto second = Await(client_->network().Dial(Address(), absl::Seconds(1)));
  EXPECT_EQ(TypesThrough(*first.stream), "types");
  EXPECT_THAT(TypesThrough(*second.stream), ::testing::HasSubstr("at most 1 can be open"));
  first.stream = {};
  world_.RunFor(absl::Seconds(2));
  auto third = Await(client_->network().Dial(Address(), absl::Seconds(1)));
  EXPECT_EQ(TypesThrough(*third.stream), "types");
}

TEST_F(WorkerLimitsTest, ACallTooManyOnALinkIsTold) {
  auto dialed = DialAsClient();
  dialed.link->Start(receiver());
  for (uint64_t i = 1; i <= 4; ++i) SendCall(*dialed.link, i, 0, kNever);
  world_.RunFor(absl::Milliseconds(100));
  EXPECT_THAT(failures_, ElementsAre(::testing::HasSubstr("more than 3 calls are unanswered")));
}

TEST_F(WorkerLimitsTest, CallsThatHoldTooManyBytesAreToldUntilOthersAreAnswered) {
  auto first = DialAsClient(), second = DialAsClient();
  first.link->Start(receiver());
  second.link->Start(receiver());
  auto call = [&](Link& link, uint64_t number) {
    SendCall(link, number, 1, kAdd);
    world_.RunFor(absl::Milliseconds(100));
  };
  for (uint64_t i = 1; i <= 3; ++i) call(*first.link, i);
  call(*second.link, 4);
  EXPECT_THAT(failures_,
              ElementsAre(::testing::HasSubstr("too many calls are unanswered: they take")));
  control_.AnswerAll();
  call(*first.link, 5);
  // The calls of this client still count towards the limit, although the client is gone.
  first.link = {};
  for (uint64_t i = 6; i <= 8; ++i) call(*second.link, i);
  EXPECT_EQ(failures_.size(), 2u);
  control_.AnswerAll();
  call(*second.link, 9);
  EXPECT_THAT(control_.forwarded, ElementsAre(1, 2, 3, 5, 6, 7, 9));
  EXPECT_EQ(results_, 5);
}

TEST_F(WorkerLimitsTest, AnOperatorsCommandPassesWhileCallsHaveTakenAllRoom) {
  auto client = DialAsClient(), admin = DialAsClient();
  client.link->Start(receiver());
  admin.link->Start(receiver());
  for (uint64_t i = 1; i <= 3; ++i) SendCall(*client.link, i, 1, kAdd);
  world_.RunFor(absl::Milliseconds(100));
  SendCall(*admin.link, 4, 1, kAdd);
  SendCall(*admin.link, 5, 1, kRepairMethod, kActivationInterface);
  world_.RunFor(absl::Milliseconds(100));
  EXPECT_THAT(control_.forwarded, ElementsAre(1, 2, 3, 5));
}

TEST_F(WorkerLimitsTest, TheClientThatHasNotReadForLongestIsEndedFirst) {
  Again({});
  memory_->buffers().most_bytes = 3 << 20;
  GiveMap();
  capnp::MallocMessageBuilder large;
  large.initRoot<wire::StatusFrame>().initCoordinator(1 << 20);
  auto greedy = DialAsClient(), modest = DialAsClient();
  for (uint64_t i = 1; i <= 3; ++i) {
    SendCall(*greedy.link, i, 1, kAdd);
    if (i == 1) SendCall(*modest.link, 4, 1, kAdd);
    world_.RunFor(absl::Milliseconds(100));
    control_.AnswerAll(large);
  }
  world_.RunFor(absl::Seconds(1));
  modest.link->Start(receiver());
  world_.RunFor(absl::Seconds(1));
  EXPECT_EQ(results_, 1);
  EXPECT_FALSE(ended_);
  greedy.link->Start(receiver());
  world_.RunFor(absl::Seconds(1));
  EXPECT_TRUE(ended_);
}

TEST_F(WorkerLimitsTest, AClientThatCallsInAnActorsNameIsRefused) {
  auto dialed = DialAsClient();
  dialed.link->Start(receiver());
  for (uint64_t interface_id : {capnp::typeId<Counter>(), kActivationInterface}) {
    CallHeader header{.actor = CounterId(KeyIn(1)),
                      .interface_id = interface_id,
                      .method_id = kAdd,
                      .id = ActorCall{CounterId("victim"), {3, 3}}};
    troupe::SendCall(dialed.link->stream(), 1, header, absl::Seconds(20), By(1));
  }
  world_.RunFor(absl::Milliseconds(100));
  EXPECT_THAT(failures_, ::testing::ElementsAre(::testing::HasSubstr("only nodes send those"),
                                                ::testing::HasSubstr("only nodes send those")));
  EXPECT_THAT(control_.forwarded, ::testing::IsEmpty());
  EXPECT_FALSE(ended_);
}

TEST_F(WorkerLimitsTest, AStatusQuestionTooManyEndsTheLink) {
  auto dialed = DialAsClient();
  dialed.link->Start(receiver());
  std::vector<kj::Promise<void>> calls;
  auto ask = [&](int count) {
    for (int i = 0; i < count; ++i) {
      auto status = dialed.link->rpc().Remote<wire::Reporter>().statusRequest().send();
      calls.push_back(status.then([this](auto&&) { ++statuses_; }).eagerlyEvaluate(nullptr));
    }
    world_.RunFor(absl::Milliseconds(100));
  };
  ask(2);
  for (auto& done : std::exchange(control_.statuses, {})) done(By(1));
  world_.RunFor(absl::Milliseconds(100));
  EXPECT_EQ(statuses_, 2);
  ask(2);
  EXPECT_FALSE(ended_);
  ask(2);  // One more fits, under the id that the bootstrap had.
  EXPECT_TRUE(ended_);
}

TEST_F(WorkerLimitsTest, ConnectionsWithoutAHelloAreClosedInTime) {
  std::vector<kj::Own<kj::AsyncIoStream>> silent;
  for (int i = 0; i < 3; ++i) {
    auto dialed = Await(client_->network().Dial(Address(), absl::Seconds(1)));
    silent.push_back(kj::mv(dialed.stream));
    silent.back()->write("TROUPE\r\n\1\0\0\0\0\0\0\0", 16).detach([](kj::Exception&&) {});
  }
  world_.RunFor(absl::Milliseconds(100));
  auto ended = [&](size_t i) {
    char byte;
    auto read = silent[i]
                    ->tryRead(&byte, 1, 1)
                    .then([](size_t) { return true; }, [](kj::Exception&&) { return true; });
    return Await(read.exclusiveJoin(
        client_->timer().afterDelay(100 * kj::MILLISECONDS).then([] { return false; })));
  };
  EXPECT_TRUE(ended(0)) << "only two connections may wait for a hello at the same time";
  EXPECT_FALSE(ended(2));
  world_.RunFor(kHelloLimit + absl::Seconds(1));
  EXPECT_TRUE(ended(2));
  EXPECT_NE(DialAsClient().link.get(), nullptr);
}

}  // namespace
}  // namespace troupe
