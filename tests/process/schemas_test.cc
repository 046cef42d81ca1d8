// Runs real nodes with two versions of one program. If the second version of a schema is
// incompatible with the first one, the cluster refuses the node, and the error names the method. If
// the two versions are compatible, both nodes work. This test program itself uses the second
// version.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/wait.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <sstream>

#include "cluster_processes.h"
#include "ledger.troupe.h"
#include "node_ending.h"
#include "node_output.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe {
namespace {

using ledger::Ledger;
using ledger::Till;
using ::testing::AllOf;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;

class SchemasProcessTest : public ::testing::Test {
 protected:
  SchemasProcessTest() {
    SetStandardErrorLogLevel(LogLevel::kError);
    machine_ = std::move(UvMachine::Create({.node = "test"})).value();
    char directory[] = "/tmp/troupe-schemas-test-XXXXXX";
    directory_ = mkdtemp(directory);
    first_ = Start(TROUPE_LEDGER_FIRST, "first", ClusterProcesses::OnLoopback(2), {});
    client_ =
        std::make_unique<Client>(machine_->control(), ClientOptions{.nodes = first_->addresses()});
    client_->Connected(kLimit).Wait(machine_->wait_scope());
  }
  ~SchemasProcessTest() noexcept override {
    client_ = nullptr;
    second_ = nullptr;
    first_ = nullptr;
    if (!HasFailure()) std::filesystem::remove_all(directory_);
  }
  void TearDown() override { EXPECT_THAT(EndNodes(*first_), ::testing::IsEmpty()); }

  std::unique_ptr<ClusterProcesses> Start(const char* binary, const char* prefix,
                                          std::vector<NodePlace> places,
                                          std::vector<std::string> arguments) {
    auto out = std::make_unique<ClusterProcesses>(ClusterPlan{.binary = binary,
                                                              .directory = directory_,
                                                              .places = std::move(places),
                                                              .arguments = std::move(arguments),
                                                              .prefix = prefix});
    out->StartAll();
    return out;
  }
  std::vector<std::string> Joining() const {
    return {"--join", first_->addresses()[0] + "," + first_->addresses()[1]};
  }

  template <typename Done>
  bool RunUntil(Done done) {
    const absl::Time deadline = machine_->control().clock().Now() + kLimit;
    while (!done()) {
      if (machine_->control().clock().Now() > deadline) return false;
      machine_->control().timer().afterDelay(5 * kj::MILLISECONDS).wait(machine_->wait_scope());
    }
    return true;
  }
  int64_t Add(int64_t amount) {
    return client_->Get<Till>("bar").Add(amount, "").Wait(machine_->wait_scope()).sum;
  }

  kj::Own<UvMachine> machine_;
  std::string directory_;
  std::unique_ptr<ClusterProcesses> first_, second_;
  std::unique_ptr<Client> client_;
};

TEST_F(SchemasProcessTest, ANodeWhoseMethodsHaveOtherNumbersEndsAndNamesOne) {
  second_ = Start(TROUPE_LEDGER_SECOND, "second", ClusterProcesses::OnLoopback(1), Joining());
  std::optional<int> ended;
  ASSERT_TRUE(RunUntil([&] { return (ended = second_->Ended(0)).has_value(); }));
  EXPECT_TRUE(WIFEXITED(*ended) && WEXITSTATUS(*ended) == 1) << *ended;
  std::stringstream log;
  log << std::ifstream(second_->nodes()[0].log_file).rdbuf();
  EXPECT_THAT(
      log.str(),
      AllOf(HasSubstr("node second1 was built from a schema of Ledger that does not fit"),
            ContainsRegex("is method [01] of Ledger in the cluster and method [01] in node "),
            HasSubstr("Keep the numbers, types and default values")));
  EXPECT_EQ(ClientAccess(*client_).map()->FindNode("second1"), nullptr);
  EXPECT_EQ(Add(1), 1);
}

TEST_F(SchemasProcessTest, ACallByAnotherNumberIsRefusedAndNothingElse) {
  EXPECT_EQ(Add(2), 2);
  auto call = client_->Get<Ledger>("alice").Deposit(5).AsPromise().then(
      [](int64_t balance) { return "balance " + std::to_string(balance); },
      [](kj::Exception&& e) { return std::string(e.getDescription().cStr()); });
  const std::string told = call.wait(machine_->wait_scope());
  EXPECT_THAT(
      told,
      AllOf(HasSubstr("the caller was built from another schema than node first"),
            ContainsRegex("is method [01] of Ledger in the caller and method [01] in node first"),
            HasSubstr("Build it with the schema of the cluster")));
}

TEST_F(SchemasProcessTest, ANodeWithMoreOfWhatItSharesStays) {
  auto places = ClusterProcesses::OnLoopback(1);
  places[0].environment = {"LEDGER_TILL_ONLY=1"};
  second_ = Start(TROUPE_LEDGER_SECOND, "more", places, Joining());
  ASSERT_TRUE(RunUntil([&] { return ClientAccess(*client_).map()->FindNode("more1") != nullptr; }));
  EXPECT_EQ(Add(3), 3);
  ClientAccess(*client_).timer().afterDelay(2 * kj::SECONDS).wait(machine_->wait_scope());
  EXPECT_EQ(second_->Ended(0), std::nullopt);
  EXPECT_EQ(Add(3), 6);
  EXPECT_THAT(EndNodes(*second_), ::testing::IsEmpty());
}

}  // namespace
}  // namespace troupe
