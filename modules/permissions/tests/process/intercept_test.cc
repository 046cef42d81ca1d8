// Tests --permissions and --trace with a real node: calls without a token are refused, and traced
// calls are written to a file.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/wait.h>

#include <cstdio>
#include <filesystem>
#include <fstream>
#include <memory>
#include <sstream>
#include <string>

#include "cluster_processes.h"
#include "hello.troupe.h"
#include "node_ending.h"
#include "node_output.h"
#include "troupe/actors/client.h"
#include "troupe/ops/tracing.h"
#include "troupe/permissions/authorization.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

constexpr char kToken[] = "0123456789abcdef-reader";

class InterceptProcessTest : public ::testing::Test {
 protected:
  InterceptProcessTest() {
    SetStandardErrorLogLevel(LogLevel::kError);
    char directory[] = "/tmp/troupe-intercept-test-XXXXXX";
    directory_ = mkdtemp(directory);
  }
  ~InterceptProcessTest() noexcept override { std::filesystem::remove_all(directory_); }

  std::string File(const std::string& name, const std::string& text) {
    const std::string path = directory_ + "/" + name;
    std::ofstream(path) << text;
    return path;
  }
  std::string directory_;
};

TEST_F(InterceptProcessTest, ANodeAsksForTokensAndWritesSpans) {
  const auto spans = directory_ + "/spans.json";
  const auto permissions =
      File("permissions.toml", std::string("[[principal]]\nname = 'reader'\n") + "token = '" +
                                   kToken + "'\nallow = ['Greeter']\n");
  auto machine = std::move(UvMachine::Create({.node = "test"})).value();
  ClusterProcesses nodes(ClusterPlan{.binary = TROUPE_HELLO,
                                     .directory = directory_,
                                     .places = ClusterProcesses::OnLoopback(1),
                                     .arguments = {"--permissions", permissions, "--trace", spans},
                                     .prefix = "hello"});
  nodes.StartAll();
  {
    Random random(7);
    Client reader(machine->control(),
                  {.nodes = nodes.addresses(),
                   .metadata = {{kAuthorization, kToken}, {kTraceparent, NewTraceparent(random)}}});
    Client stranger(machine->control(), {.nodes = nodes.addresses()});
    auto& wait = machine->wait_scope();
    reader.Connected(kLimit).Wait(wait);
    EXPECT_EQ(reader.Get<Greeter>("world").Greet("reader").Wait(wait).times, 1u);
    std::string refusal;
    stranger.Get<Greeter>("world")
        .Greet("stranger")
        .AsPromise()
        .then([](auto&&) {}, [&](kj::Exception&& e) { refusal = Words(e); })
        .wait(wait);
    EXPECT_THAT(refusal, HasSubstr("not allowed: any method of Greeter needs a token"));
    EXPECT_EQ(reader.Get<Greeter>("world").Greet("reader").Wait(wait).times, 2u);
  }
  EXPECT_THAT(EndNodes(nodes), ::testing::IsEmpty());
  const auto written = TextOf(spans);
  EXPECT_EQ(std::count(written.begin(), written.end(), '\n'), 2) << written;
  EXPECT_THAT(written, AllOf(HasSubstr("\"name\":\"Greeter.greet\""),
                             HasSubstr("{\"stringValue\":\"Greeter/world\"}")));
}

TEST_F(InterceptProcessTest, WrongFilesEndTheNodeWithCode2AndMissingOnesWithCode1) {
  const std::string hello = std::string(TROUPE_HELLO) + " ";
  EXPECT_THAT(OutputOf(hello + "--permissions /nowhere.toml"),
              AllOf(HasSubstr("cannot read /nowhere.toml"), HasSubstr("(setting permissions)"),
                    HasSubstr("code 1")));
  EXPECT_THAT(OutputOf(hello + "--permissions " + File("bad.toml", "[[principal]]\nname = 'x'\n")),
              AllOf(HasSubstr("bad.toml line 1: the token of principal x has 0 bytes"),
                    HasSubstr("(setting permissions)"), HasSubstr("code 2")));
  EXPECT_THAT(OutputOf(hello + "--trace /nowhere/spans"),
              AllOf(HasSubstr("cannot write spans to /nowhere/spans"), HasSubstr("(setting trace)"),
                    HasSubstr("code 1")));
}

}  // namespace
}  // namespace troupe
