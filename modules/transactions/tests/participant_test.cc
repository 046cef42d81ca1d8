// Tests of one participant, to which the test sends the calls of transactions itself.
#include "troupe/transactions/protocol/transaction_message.h"
#include "worker_fixture.h"

namespace troupe {
namespace {

class ParticipantTest : public WorkerTest {
 protected:
  // Calls the first counter of shard 0 as an actor does. The same `sequence` retries a call.
  void DeliverByActor(uint16_t method, Payload params, uint64_t sequence, std::string& outcome) {
    CallHeader header{.actor = CounterId(KeyIn(0)),
                      .method_id = method,
                      .id = ActorCall{CounterId("caller"), {0, sequence}},
                      .sending = {{8, 8}, ++sendings_, sequence, sequence}};
    worker_->Deliver(kj::heap<InboundCall>(
        header, std::move(params), host_.clock().Now() + absl::Seconds(10),
        [&outcome, method](CallOutcome&& got) {
          const auto* results = got.results();
          outcome = results != nullptr ? NameOf(method, *results) : "no results";
        }));
    world_.RunFor(absl::Milliseconds(100));
  }
  static const char* NameOf(uint16_t method, const Payload& results) {
    static const char* const kNames[] = {"done", "conflict", "gone"};
    return method == kTransactedMethod ? kNames[DecodeTransactedAnswer(results).body.index()]
                                       : "results";
  }
};

// A transaction is given up while one of its calls waits for a lock. The waiting call must fail,
// and so must the same call if the caller makes it again.
TEST_F(ParticipantTest, ACallOfATransactionThatIsGivenUpWhileItWaitsIsGoneForGood) {
  GiveMap();
  world_.RunFor(absl::Seconds(1));
  const auto transacted = [&](Id128 id, int64_t age, std::string& outcome) {
    TransactedCall call{{id, age, absl::Seconds(30), CounterId(KeyIn(0)), {}},
                        capnp::typeId<Counter>(),
                        kAdd,
                        By(1)};
    DeliverByActor(kTransactedMethod, Encode(call), id.lo, outcome);
  };
  std::string held, waits, given_up, again;
  transacted({1, 1}, 9, held);
  EXPECT_EQ(held, "done");
  transacted({2, 2}, 3, waits);
  EXPECT_EQ(waits, "");
  DeliverByActor(kReleaseMethod, Encode(LockName{{2, 2}, {}}), 5, given_up);
  EXPECT_EQ(given_up, "results");
  EXPECT_EQ(waits, "gone");
  std::string freed;
  DeliverByActor(kReleaseMethod, Encode(LockName{{1, 1}, {}}), 6, freed);
  transacted({2, 2}, 3, again);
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
    DeliverByActor(kTransactedMethod, Encode(call), 2 * run + 1, locked);
    EXPECT_EQ(locked, "done");
    DeliverByActor(kReleaseMethod, Encode(LockName{{run, run}, {}}), 2 * run + 2, released);
    EXPECT_EQ(released, "results");
    Deliver(KeyIn(0), kAdd, run, 0, next, absl::Seconds(3));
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
