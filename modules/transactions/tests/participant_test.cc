// Tests of one participant, to which the test sends the calls of transactions itself.
#include "troupe/transactions/protocol/transaction_message.h"
#include "worker_fixture.h"

namespace troupe {
namespace {

class ParticipantTest : public WorkerTest {
  const char* NameOf(uint16_t method, const Payload& results) override {
    static const char* const kNames[] = {"done", "conflict", "gone"};
    return method == kTransactedMethod ? kNames[DecodeTransactedAnswer(results).body.index()]
                                       : "results";
  }
};

// A transaction is given up while one of its calls waits for a lock. The waiting call must fail,
// and so must the same call if the caller makes it again in a later epoch.
TEST_F(ParticipantTest, ACallOfATransactionThatIsGivenUpWhileItWaitsIsGoneForGood) {
  GiveMap();
  world_.RunFor(absl::Seconds(1));
  const ActorId type = CounterId("x");
  const auto transacted = [&](const char* caller, Id128 id, int64_t age, uint64_t epoch,
                              std::string& outcome) {
    TransactedCall call{{id, age, absl::Seconds(30), CounterId(KeyIn(0)), {}},
                        capnp::typeId<Counter>(),
                        kAdd,
                        By(1)};
    DeliverByActor(kActivationInterface, kTransactedMethod, Encode(call),
                   {{type.type, caller}, 1, epoch, epoch, epoch, {id.lo, 1}}, outcome);
  };
  std::string held, waits, given_up, again;
  transacted("young", {1, 1}, 9, 1, held);
  EXPECT_EQ(held, "done");
  transacted("old", {2, 2}, 3, 1, waits);
  EXPECT_EQ(waits, "");
  DeliverByActor(kActivationInterface, kReleaseMethod, Encode(LockName{{2, 2}, {}}),
                 {{type.type, "old"}, 1, 1, 1, 1, {5, 5}}, given_up);
  EXPECT_EQ(given_up, "results");
  EXPECT_EQ(waits, "gone");
  std::string freed;
  DeliverByActor(kActivationInterface, kReleaseMethod, Encode(LockName{{1, 1}, {}}),
                 {{type.type, "young"}, 1, 1, 1, 1, {6, 6}}, freed);
  transacted("old", {2, 2}, 3, 2, again);
  EXPECT_EQ(again, "gone") << "the refusal must be recorded";
}

// An actor aborts a transaction that it runs. But before a failover, an earlier run of the same
// method may already have asked for the commit. So a participant must not simply roll back. It must
// first ask the transaction's first participant, which decides the outcome.
TEST_F(ParticipantTest, AParticipantAsksForTheOutcomeWhenAnActorGivesUpItsTransaction) {
  GiveMap();
  world_.RunFor(absl::Seconds(1));
  const uint64_t type = capnp::typeId<Counter>();
  uint64_t run = 0;
  const auto runs_after_release = [&](const ActorId& first) {
    ++run;
    std::string locked, released, next;
    TransactedCall call{{{run, run}, 9, absl::Seconds(30), first, {}}, type, kAdd, By(1)};
    DeliverByActor(kActivationInterface, kTransactedMethod, Encode(call),
                   {{type, "broker"}, run, 1, run, run, {run, 1}}, locked);
    EXPECT_EQ(locked, "done");
    DeliverByActor(kActivationInterface, kReleaseMethod, Encode(LockName{{run, run}, {}}),
                   {{type, "broker"}, run, 1, run, run, {run, 2}}, released);
    EXPECT_EQ(released, "results");
    Deliver(KeyIn(0), kAdd, {9, 1, 1}, next, absl::Seconds(3));
    world_.RunFor(absl::Seconds(2));
    const bool ran = next == "results";
    world_.RunFor(absl::Seconds(2));  // A call that still waits must end while `next` exists.
    return ran;
  };
  EXPECT_TRUE(runs_after_release(CounterId(KeyIn(0, 1000))));
  EXPECT_FALSE(runs_after_release(CounterId(KeyIn(1)))) << "the first participant is out of reach";
}

}  // namespace
}  // namespace troupe
