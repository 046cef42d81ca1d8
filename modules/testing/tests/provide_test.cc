// Provide() and Use() in a Harness. tests/process/program_test.cc has the errors and the lifetimes.
#include <gmock/gmock.h>

#include "relay.h"
#include "troupe/patterns/child_objects.h"
#include "troupe/testing/harness.h"

namespace troupe::testing {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::ThrowsMessage;

struct Touches {
  std::vector<std::string> keys;
};

class NotingHand final : public Hand::Actor {
 public:
  static void Declare(Declarations& declare) { declare.Uses<Touches>(); }
  Task<void> Touch(std::string key) override {
    context().Use<Touches>().keys.push_back(key);
    co_return;
  }
};

class RelayWithNotingChild final : public RelayActor {
  Task<void> OnActivate() override {
    hand_ = children_.emplace(context()).Start<NotingHand>("hand");
    co_return;
  }
  std::optional<ChildObjects> children_;
};

TEST(Provide, ReachesPoolsAndChildrenOnEveryNode) {
  Harness harness({.nodes = 3});
  harness.Host<RelayWithNotingChild>();
  harness.Host<NotingHand>();
  harness.Provide([] { return Touches(); });
  const auto relay = harness.Get<Relay>("a");
  harness.Await(relay.ByPool("pool"));
  harness.Failover(relay);
  harness.Await(relay.ByChild("child"));
  EXPECT_THAT(harness.Use<Touches>().keys, ElementsAre("pool", "child"));
  EXPECT_THAT([&] { harness.Provide(1); }, ThrowsMessage<Error>(HasSubstr("before the first Get")));
}

TEST(Provide, IsDemandedBeforeTheNodesStart) {
  Harness harness;
  harness.Host<NotingHand>();
  EXPECT_THAT([&] { harness.cluster(); }, ThrowsMessage<Error>(HasSubstr("actor type Hand uses")));
}

TEST(Provide, ReplacesAnEarlierObjectButNotInCopies) {
  Registry real;
  real.Provide([]() -> int { throw Error("a replaced function must not run"); });
  real.Provide(1);
  Registry faked = real;
  faked.Provide(2);
  real.MakeProvided();
  EXPECT_EQ(real.provided()->Use<int>(), 1);
  EXPECT_EQ(faked.provided()->Use<const int>(), 2);
}

}  // namespace
}  // namespace troupe::testing
