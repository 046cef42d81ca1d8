// A program with a log of its own gets nothing on standard error. The test is here because its
// nodes should use RocksDB, too. Each statement in EXPECT_EXIT runs in a process of its own.
#include <gmock/gmock.h>

#include <cstdlib>
#include <filesystem>
#include <mutex>

#include "counter.troupe.h"
#include "kj/debug.h"
#include "troupe/actors/client.h"
#include "troupe/actors/embedded_node.h"
#include "troupe/disk/disk.h"
#include "troupe/runtime/invariant.h"

namespace troupe {
namespace {

class NoisyActor final : public Counter::Actor {
  Task<uint64_t> Add(uint64_t by) override {
    TROUPE_INVARIANT(by != 13, by);
    context().log().Info("by an actor");
    context().log().Debug("below the level");
    KJ_LOG(WARNING, "by KJ on a worker");
    auto logged = context().Offload([] { KJ_LOG(ERROR, "by KJ in a job"); });
    co_await logged;
    co_return state_.value += by;
  }
  Task<uint64_t> Value() const override { co_return state_.value; }
};

class OwnLog : public ::testing::Test {
 protected:
  OwnLog() { GTEST_FLAG_SET(death_test_style, "threadsafe"); }

  // Returns 0 if the log has all that it should. Anything else that it says goes to standard error.
  int RunNodeAndClients() {
    std::string directory = ::testing::TempDir() + "/troupe-log-XXXXXX";
    if (::mkdtemp(directory.data()) == nullptr) return 1;
    for (int start = 0; start < 2; ++start) {
      EmbeddedNode node(Program({"--name", "n", "--data-dir", directory}).With<Disk>());
      Client client({.nodes = {node.address()}, .log_to = log_});
      auto added = client.Get<Counter>("a").Add();
      client.Get<Counter>("a").Add().Then([](auto) { throw Error("by a callback"); });
      client.Get<Counter>("a").Value().Wait();
      added.Then([](auto) { throw Error("by a late callback"); });
      Client on_this_thread({.nodes = {node.address()}, .log_to = log_, .own_thread = false});
      on_this_thread.Wait(on_this_thread.Offload([] { KJ_LOG(ERROR, "by KJ in a client"); }));
    }
    std::filesystem::remove_all(directory);
    for (const char* wanted : {"n ready", "n by an actor", "by KJ on a worker", "by KJ in a job",
                               "by a callback", "by a late callback", "by KJ in a client"}) {
      if (text_.find(wanted) == text_.npos) std::cerr << "the log lacks: " << wanted;
    }
    return text_.find("below the level") != text_.npos;
  }

  Main Program(std::vector<std::string> more) {
    more.insert(more.end(), {"--listen", "127.0.0.1:0", "--shards", "4", "--workers", "1"});
    return Main(more).Host<NoisyActor>().LogTo(log_);
  }

  std::mutex mutex_;
  std::string text_;
  LogFunction log_ = [this](const LogLine& line) {
    if (line.event.starts_with("an invariant is broken")) std::_Exit(13);
    const std::lock_guard lock(mutex_);
    text_ += std::string(line.node) + " " + line.ToString() + "\n";
    throw std::runtime_error("a log that throws harms nothing");
  };
  const ::testing::Matcher<const std::string&> nothing_ = ::testing::Eq("");
};

TEST_F(OwnLog, GetsAllThatANodeAndItsClientsSay) {
  EXPECT_EXIT(std::exit(RunNodeAndClients()), ::testing::ExitedWithCode(0), nothing_);
}

TEST_F(OwnLog, GetsABrokenInvariant) {
  const auto run = [this] {
    EmbeddedNode node(Program({}));
    Client({node.address()}).Get<Counter>("a").Add(13).Wait();
  };
  EXPECT_EXIT(run(), ::testing::ExitedWithCode(13), nothing_);
}

}  // namespace
}  // namespace troupe
