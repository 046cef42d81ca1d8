// Tests of refs as ordinary Cap'n Proto clients: calls can be cancelled, and results can be used
// before they have arrived.
#include "troupe/actors/ref.h"

#include <gtest/gtest.h>

#include "capnp/rpc-twoparty.h"
#include "kj/async-io.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/gateway.capnp.h"
#include "troupe/runtime/task.h"

namespace troupe {
namespace {

// Never answers. Counts the callers that wait.
class WaitingOrigin final : public CallOrigin {
 public:
  kj::Promise<Payload> Call(const ActorId&, uint64_t, uint16_t, Payload,
                            const SendOptions&) override {
    ++waiting;
    return kj::Promise<Payload>(kj::NEVER_DONE).attach(kj::defer([this] { --waiting; }));
  }
  int waiting = 0;
};

// Calls an actor over a Cap'n Proto connection, as clients without troupe do. The tests need a
// method that returns a capability, and the interface gateway::Node has one.
class RefOnAConnection : public ::testing::Test {
 protected:
  ~RefOnAConnection() noexcept override {}
  void Turn() {
    kj::evalLast([] {}).wait(scope_);
  }

  kj::EventLoop loop_;
  kj::WaitScope scope_{loop_};
  kj::Own<WaitingOrigin> origin_ = kj::refcounted<WaitingOrigin>();
  kj::TwoWayPipe pipe_ = kj::newTwoWayPipe();
  capnp::TwoPartyClient server_{*pipe_.ends[0],
                                ReferTo(kj::addRef(*origin_), {7, "key"}, SendOptions()),
                                capnp::rpc::twoparty::Side::SERVER};
  capnp::TwoPartyClient client_{*pipe_.ends[1]};
  gateway::Node::Client actor_ = client_.bootstrap().castAs<gateway::Node>();
};

TEST_F(RefOnAConnection, EndsTheWaitingWhenItsCallerCancels) {
  {
    auto call = actor_.typesRequest().send();
    Turn();
    EXPECT_EQ(origin_->waiting, 1);
  }
  Turn();
  EXPECT_EQ(origin_->waiting, 0);
}

TEST_F(RefOnAConnection, CallsOnResultsWaitUntilTheResultsHaveArrived) {
  auto call = actor_.actorRequest().send();
  auto early = call.getActor().castAs<gateway::Node>().typesRequest().send();
  Turn();
  EXPECT_EQ(origin_->waiting, 1) << "only the first call can be under way";
  EXPECT_FALSE(early.poll(scope_));
}

}  // namespace
}  // namespace troupe
