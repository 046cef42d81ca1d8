// Tests of the nodes' side of `troupe trace`.
#include "clerk_fixture.h"
#include "seeds.h"
#include "troupe/actors/client_access.h"
#include "troupe/ops/backup/shard_calls.h"
#include "troupe/ops/trace.capnp.h"

namespace troupe {
namespace {

class CallTracerTest : public ClerkFixture {};

TEST_P(CallTracerTest, ATracedCallThatWaitsBehindDeactivateRunsInTheNextObject) {
  HostClerks();
  Start({"a", "b", "c"});
  capnp::MallocMessageBuilder request;
  request.initRoot<wire::TraceRequest>();
  auto origin = ClientAccess(*client_).Origin();
  cluster_->Await(
      origin->Call(At("x").id(), kActivationInterface, kTraceMethod, Payload::Of(request), {}));
  auto deactivated = At("x").Deactivate(1).AsPromise();
  EXPECT_EQ(Add("x"), 2u);
  EXPECT_EQ(office_.activated["x"], 2u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, CallTracerTest, ::testing::ValuesIn(SeedsOr(1, 2)));

}  // namespace
}  // namespace troupe
