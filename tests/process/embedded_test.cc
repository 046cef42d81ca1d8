// Nodes and clients inside a program that has its own threads and signals.
#include <gmock/gmock.h>

#include <csignal>
#include <filesystem>

#include "counter_actor.h"
#include "troupe/actors/async.h"
#include "troupe/actors/client.h"
#include "troupe/actors/embedded_node.h"
#include "wordcount.troupe.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;
using ::testing::ThrowsMessage;

class CrashingWord final : public Word::Actor {
  Task<uint64_t> Add(uint64_t) override { co_return 0; }
  Task<uint64_t> Count() const override { co_return 0; }
  Task<void> Crash() override { std::abort(); }
};

class Embedded : public ::testing::Test {
 protected:
  static Main Settings(std::vector<std::string> more = {}) {
    more.insert(more.end(), {"--listen", "127.0.0.1:0", "--shards", "8", "--log-level", "error"});
    return Main(more).Host<CounterActor>();
  }
  static auto FailsWith(const char* text) { return ThrowsMessage<Error>(HasSubstr(text)); }
  static constexpr absl::Duration kLimit = absl::Seconds(30);
  static constexpr char kNobody[] = "127.0.0.1:1";
};

TEST_F(Embedded, ThreadsShareARefWhileItsNodeLeaves) {
  EmbeddedNode first(Settings());
  EmbeddedNode second(Settings({"--join", first.address()}));
  second.WaitUntilReady(kLimit);
  Client client({first.address()});
  const Counter::Ref shared = client.Get<Counter>("shared");
  std::atomic<uint64_t> answered = shared.Add().Wait();
  {
    std::vector<std::jthread> threads;
    for (int i = 0; i < 16; ++i) {
      threads.emplace_back([&, i](std::stop_token stop) {
        for (uint64_t own = 1; own < 50 || !stop.stop_requested(); ++own, ++answered) {
          Counter::Ref(shared).Add().Wait();
          EXPECT_EQ(client.Get<Counter>(std::to_string(i)).Add().Wait(), own);
        }
      });
    }
    EXPECT_NO_THROW(first.Stop());
  }
  EXPECT_EQ(shared.Value().Wait(), answered);
}

TEST_F(Embedded, CallsRunInOrderThoughNobodyWaits) {
  EmbeddedNode node(Settings());
  Client client({node.address()});
  std::vector<std::future<uint64_t>> values;
  for (int i = 0; i < 200; ++i) {
    (void)client.Get<Counter>("a").Add();
    values.push_back(AsFuture(client.Get<Counter>("a").Add()));
  }
  for (size_t i = 0; i < values.size(); ++i) EXPECT_EQ(values[i].get(), 2 * (i + 1));
}

TEST_F(Embedded, RunHasTheEventLoop) {
  EmbeddedNode node(Settings());
  Client client({node.address()});
  const auto counter = client.Get<Counter>("a");
  const auto misuse = [&]() -> Task<void> {
    EXPECT_THAT([&] { counter.Value().Wait(); }, FailsWith("would wait for itself"));
    EXPECT_THAT([] { Task<void>(kj::READY_NOW).Wait(); }, FailsWith("belongs to an event loop"));
    co_return;
  };
  client.Run(misuse).Wait();
  auto added = client.Run([&]() -> Task<uint64_t> {
    co_await client.Sleep(absl::Milliseconds(10));
    co_return co_await counter.Add(5);
  });
  EXPECT_EQ(added.Wait(), 5u);
  EXPECT_THAT([&] { (void)client.Offload([] {}); }, FailsWith("do it within Client::Run()"));
}

TEST_F(Embedded, AnyThreadCanWaitUntilItsClientIsConnected) {
  EmbeddedNode node(Settings());
  EXPECT_NO_THROW(Client({node.address()}).Connected(kLimit).Wait());
  EXPECT_THAT([] { Client({kNobody}).Connected(absl::Milliseconds(20)).Wait(); },
              FailsWith("no node of the cluster answered"));
}

TEST_F(Embedded, AClientWithoutAThreadRunsWhileTheProgramWaits) {
  EmbeddedNode node(Settings());
  Client client({.nodes = {node.address()}, .own_thread = false});
  const uint64_t value = client.Wait(client.Get<Counter>("a").Add(5));
  EXPECT_EQ(value, 5u);
  EXPECT_EQ(client.Wait(client.Offload([] { return 7; })), 7);
  EXPECT_THAT([&] { client.Get<Counter>("a").Value().Wait(); }, FailsWith("client.Wait(task)"));
  Client threaded({node.address()});
  EXPECT_EQ(client.Wait(threaded.Get<Counter>("a").Add()), 6u) << "another loop can wait, too";
}

TEST_F(Embedded, AnIdempotencyKeyCountsOnceForAllClients) {
  EmbeddedNode node(Settings());
  const auto add = [&](const std::string& key, uint64_t by) {
    return Client({node.address()}).Get<Counter>("a").WithIdempotencyKey(key)->Add(by).Wait();
  };
  EXPECT_EQ(add("first", 1), 1u);
  EXPECT_EQ(add("first", 1), 1u);
  EXPECT_EQ(add("second", 1), 2u);
  EXPECT_THAT([&] { add("first", 2); }, FailsWith("other arguments"));
  EXPECT_THAT([&] { add("", 1); }, FailsWith("has 0 bytes; expected 1 to 256"));
}

TEST_F(Embedded, EveryCallEndsEvenIfItsClientDoes) {
  Counter::Ref counter;
  EXPECT_THAT([&] { counter.Add().Wait(); }, FailsWith("refers to nobody"));
  std::vector<std::future<uint64_t>> open;
  {
    Client client({kNobody});
    counter = client.Get<Counter>("a");
    auto late = std::async([&] { counter.WithDeadline(absl::Milliseconds(50)).Add().Wait(); });
    EXPECT_THROW(late.get(), Error);
    for (int i = 0; i < 1000; ++i) open.push_back(AsFuture(counter.Add()));
  }
  for (auto& call : open) EXPECT_THROW(call.get(), Error);
  EXPECT_THAT([&] { counter.Add().Wait(); }, FailsWith("the client has ended"));
}

TEST_F(Embedded, AClientMayEndOnItsOwnThread) {
  auto client = std::make_unique<Client>(ClientOptions{{kNobody}});
  auto open = client->Get<Counter>("a").Add();
  auto brief = client->Get<Counter>("b").WithDeadline(absl::Milliseconds(50)).Add();
  brief.Then([client = std::move(client)](auto) {});
  EXPECT_THAT([&] { open.Wait(); }, FailsWith("the client has ended"));
}

TEST_F(Embedded, WrongSettingsAreThrown) {
  EXPECT_THAT([] { Client({"nowhere"}); }, FailsWith("expected host:port"));
  EXPECT_THAT([] { Client({.nodes = {kNobody}, .certs = "/none"}); }, FailsWith("certs: "));
  EXPECT_THAT([] { EmbeddedNode(Settings({"--wrokers", "1"})); }, FailsWith("wrokers"));
  EmbeddedNode node(Settings());
  EXPECT_THAT(
      [&] {
        EmbeddedNode(Main({"--listen", node.address()}));
      },
      FailsWith("has this port"));
}

TEST_F(Embedded, ANodeThatFindsNoClusterStillStops) {
  EmbeddedNode node(Settings({"--join", kNobody}));
  EXPECT_THAT([&] { node.WaitUntilReady(absl::Milliseconds(100)); }, FailsWith("not joined"));
  EXPECT_NO_THROW(node.Stop());
}

TEST_F(Embedded, ANodeWithoutItsVoterStopsAtTheLimit) {
  EmbeddedNode voter(Settings());
  EmbeddedNode other(Settings({"--join", voter.address()}));
  other.WaitUntilReady(kLimit);
  try {
    voter.Stop(absl::ZeroDuration());
  } catch (const Error&) {  // It may or may not have had the time to leave.
  }
  EXPECT_THAT([&] { other.Stop(absl::Milliseconds(20)); },
              FailsWith("could not leave within the limit"));
}

TEST_F(Embedded, ANodeThatIsRefusedTellsTheProgram) {
  EmbeddedNode first(Settings());
  std::promise<std::string> ended;
  EmbeddedNode other(
      Main({"--listen", "127.0.0.1:0", "--join", first.address()}).Host<CrashingWord>(),
      {.on_end = [&](const std::optional<Error>& why) {
        ended.set_value(why ? why->what() : "");
        throw std::runtime_error("this must not end the process");
      }});
  ASSERT_THAT([&] { other.WaitUntilReady(kLimit); }, FailsWith("Word"));
  EXPECT_THAT(ended.get_future().get(), HasSubstr("Word"));
}

TEST_F(Embedded, ACrashNamesItsActorAndReachesTheProgramsHandler) {
  const auto crash = [] {
    std::signal(SIGABRT, [](int) { std::_Exit(42); });
    EmbeddedNode node(Settings().Host<CrashingWord>(), {.handles_crashes = true});
    Client({node.address()}).Get<Word>("a").Crash().Wait();
  };
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(crash(), ::testing::ExitedWithCode(42), "Word.crash");
}

TEST_F(Embedded, TheProcessStaysAsItWas) {
  const auto handlers = [] {
    std::vector<void*> all;
    struct sigaction action = {};
    for (int signal = 1; signal < SIGRTMIN - 2; ++signal) {
      ::sigaction(signal, nullptr, &action);
      all.push_back(reinterpret_cast<void*>(action.sa_handler));
    }
    return all;
  };
  const auto files = [] {
    return std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {});
  };
  const auto run = [&, before = handlers()] {
    EmbeddedNode node(Settings());
    EXPECT_EQ(Client({node.address()}).Get<Counter>("a").Add().Wait(), 1u);
    EXPECT_EQ(handlers(), before);
  };
  run();  // libuv keeps a few files for the whole process.
  const auto open = files();
  const auto earlier = std::signal(SIGPIPE, SIG_DFL);
  Client({kNobody});
  EXPECT_EQ(std::signal(SIGPIPE, earlier), SIG_DFL);
  run();
  EXPECT_EQ(files(), open);
}

}  // namespace
}  // namespace troupe
