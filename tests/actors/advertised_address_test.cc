// Tests of FindAdvertised(): the host name in --advertise becomes an address that other nodes can
// dial, or an error.
#include "troupe/actors/program/advertised_address.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "troupe/rpc/status.h"
#include "troupe/runtime/uv_machine.h"
#include "troupe/sim/sim_world.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

std::string Find(const std::string& name, const std::string& listen) {
  auto machine = std::move(UvMachine::Create({.node = "test"})).value();
  return FindAdvertised(machine->control(), name, listen)
      .catch_([](kj::Exception&& e) { return Words(e); })
      .wait(machine->wait_scope());
}

TEST(FindAdvertised, TakesANumericAddressAsItIs) {
  EXPECT_EQ(Find("10.1.2.3:7100", "0.0.0.0:7100"), "10.1.2.3:7100");
}

TEST(FindAdvertised, TakesTheAddressOfTheFamilyThatIsListenedOn) {
  EXPECT_EQ(Find("localhost:7105", "127.0.0.1:7100"), "127.0.0.1:7105");
}

// A host name may stand for an address that other machines cannot reach. For example, many hosts
// files map the machine's own name to 127.0.1.1.
TEST(FindAdvertised, RefusesANameThatStandsForThisMachineAlone) {
  EXPECT_THAT(Find("localhost:7100", "0.0.0.0:7100"),
              HasSubstr("and none of these addresses reaches a node that listens on"));
}

TEST(ChooseOwnAddress, TakesTheOnlyAddressOrTheOneOfTheHostName) {
  EXPECT_EQ(ChooseOwnAddress({"10.0.0.1"}, {}).value(), "10.0.0.1");
  EXPECT_EQ(ChooseOwnAddress({"10.0.0.1", "10.8.0.1"}, {"127.0.1.1", "10.8.0.1"}).value(),
            "10.8.0.1");
}

TEST(ChooseOwnAddress, RefusesToGuess) {
  EXPECT_THAT(std::string(ChooseOwnAddress({}, {"127.0.1.1"}).status().message()),
              HasSubstr("this machine has no address that other machines can reach"));
  EXPECT_THAT(std::string(ChooseOwnAddress({"10.0.0.1", "10.8.0.1"}, {}).status().message()),
              HasSubstr("this machine has several addresses (10.0.0.1, 10.8.0.1)"));
}

TEST(FindAdvertised, WaitsForANameThatIsNotKnownYet) {
  SimWorld world(1);
  auto& host = world.AddMachine("a").control();
  std::string found;
  auto finding = FindAdvertised(host, "n1.test:7100", "0.0.0.0:7100")
                     .then([&found](std::string&& address) { found = address; })
                     .eagerlyEvaluate(nullptr);
  world.RunFor(absl::Seconds(3));
  EXPECT_EQ(found, "");
  EXPECT_TRUE(world.log().Contains("the name in --advertise has no address now"));
  world.AddName("n1.test", {"a"});
  world.RunFor(absl::Seconds(20));
  EXPECT_EQ(found, world.Ip("a") + ":7100");
}

}  // namespace
}  // namespace troupe
