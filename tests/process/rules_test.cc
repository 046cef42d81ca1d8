// Breaks the rules of docs/guide/rules.md with real threads and processes. Each case must work or
// get an error, and neither hang nor abort.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <csignal>
#include <filesystem>
#include <future>

#include "counter.troupe.h"
#include "troupe/actors/async.h"
#include "troupe/actors/client.h"
#include "troupe/actors/embedded_node.h"
#include "troupe/runtime/os/child_process.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe {
namespace rules {

using ::testing::ExitedWithCode;
using ::testing::HasSubstr;
using ::testing::ThrowsMessage;

// Add(0) runs the script of the test.
class Scripted final : public Counter::Actor {
 public:
  using Counter::Actor::context;
  static inline std::function<troupe::Task<uint64_t>(Scripted&)> script;

 private:
  Task<uint64_t> Add(uint64_t by) override {
    if (by == 0) co_return co_await script(*this);
    co_return state_.value += by;
  }
  Task<uint64_t> Value() const override { co_return state_.value; }
};

class Rules : public ::testing::Test {
 protected:
  Rules() { GTEST_FLAG_SET(death_test_style, "threadsafe"); }
  ~Rules() override { Scripted::script = nullptr; }

  static Main Settings(const char* log_level = "error") {
    return Main({"--listen", "127.0.0.1:0", "--shards", "4", "--workers", "2", "--log-level",
                 log_level})
        .Host<Scripted>();
  }
  static auto FailsWith(const char* text) { return ThrowsMessage<Error>(HasSubstr(text)); }
  static uint64_t Add(const EmbeddedNode& node, uint64_t by) {
    return Client({node.address()}).Get<Counter>("a").Add(by).Wait();
  }
  static uint64_t RunScript() { return Add(EmbeddedNode(Settings()), 0); }

  // Runs `body` in a child of fork(), and returns its wait status: 0 if no expectation has failed.
  static int InChild(const std::function<void()>& body) {
    const pid_t child = ::fork();
    if (child == 0) {
      ::alarm(60 * TROUPE_TEST_SLOWDOWN);
      body();
      std::fflush(stdout);
      std::_Exit(HasFailure() ? 1 : 0);
    }
    int status = -1;
    ::waitpid(child, &status, 0);
    return status;
  }
  // The same in a new run of this program, which has made no thread and no event loop yet.
  static void InNewProcess(const std::function<void()>& body) {
    const auto run = [&] {
      ::alarm(120 * TROUPE_TEST_SLOWDOWN);
      body();
      const auto& result = *::testing::UnitTest::GetInstance()->current_test_info()->result();
      for (int i = 0; i < result.total_part_count(); ++i) std::cerr << result.GetTestPartResult(i);
      std::_Exit(HasFailure() ? 1 : 0);
    };
    EXPECT_EXIT(run(), ExitedWithCode(0), "");
  }
  // Raises a limit step by step, until a node and its client work. Before that, they must throw.
  static void TryWithLimits(decltype(RLIMIT_NOFILE) resource, rlim_t most, void (*prepare)()) {
    for (rlim_t limit = 1; limit <= most; limit += limit < 48 ? 1 : 32) {
      const int status = InChild([&] {
        prepare();
        const rlimit both{limit, limit};
        ::setrlimit(resource, &both);
        try {
          Client({kNobody});
          const EmbeddedNode node(Settings());
          Client client({node.address()});
          client.Get<Counter>("a")
              .WithDeadline(absl::Seconds(2 * TROUPE_TEST_SLOWDOWN))
              .Add()
              .Wait();
          std::_Exit(2);
        } catch (const Error&) {
        }
      });
      if (WIFEXITED(status) && WEXITSTATUS(status) == 2) return;
      ASSERT_EQ(status, 0) << "with the limit " << limit;
    }
    FAIL() << "no limit was high enough";
  }

  static constexpr char kNobody[] = "127.0.0.1:1";
};

// ---- Tasks

TEST_F(Rules, ATaskThatIsAwaitedTwiceThrows) {
  Scripted::script = [](Scripted& self) -> Task<uint64_t> {
    auto value = self.context().Get<Counter>("b").Value();
    co_await value;
    co_return co_await value;
  };
  EXPECT_THAT(RunScript, FailsWith("can be taken only once"));

  Client client({kNobody});
  auto done = client.Run([]() -> Task<void> { co_return; });
  done.Wait();
  EXPECT_THAT([&] { done.Wait(); }, FailsWith("can be taken only once"));
  EXPECT_THAT([&] { done.Then([](auto) {}); }, FailsWith("can be taken only once"));
}

TEST_F(Rules, ACoroutineWithoutAnEventLoopThrows) {
  EXPECT_ANY_THROW((void)[]()->Task<void> { co_return; }());
}

TEST_F(Rules, AnActorCannotBlockOnAClientButMayAwaitIt) {
  EmbeddedNode node(Settings());
  Client client({node.address()});
  const auto other = client.Get<Counter>("b");
  Scripted::script = [&](Scripted&) -> Task<uint64_t> {
    EXPECT_THAT([&] { other.Value().Wait(); }, FailsWith("would wait for itself"));
    EXPECT_THAT([&] { AsFuture(other.Value()); }, FailsWith("would wait for itself"));
    co_return co_await other.Add(7);
  };
  EXPECT_EQ(Add(node, 0), 7u);
  const auto on_loop = [&]() -> Task<uint64_t> { co_return AsFuture(other.Value()).get(); };
  EXPECT_THAT([&] { client.Run(on_loop).Wait(); }, FailsWith("would wait for itself"));
}

TEST_F(Rules, ACallbackThatThrowsLeavesItsClientWorking) {
  EmbeddedNode node(Settings());
  Client client({node.address()});
  client.Get<Counter>("a").Add().Then([](auto) { throw std::runtime_error("on purpose"); });
  EXPECT_EQ(client.Get<Counter>("a").Add().Wait(), 2u);
}

// ---- Other threads

TEST_F(Rules, OffloadedWorkCannotUseItsContext) {
  Scripted::script = [](Scripted& self) {
    return self.context().Offload([&self] { return self.context().Random(); });
  };
  EXPECT_THAT(RunScript, FailsWith("context() was used on another thread"));
}

TEST_F(Rules, OffloadedWorkMayHoldRefsButCannotCallThem) {
  Scripted::script = [](Scripted& self) -> Task<uint64_t> {
    const auto other = self.context().Get<Counter>("b");
    std::vector<Task<void>> works;
    for (int i = 0; i < 8; ++i) {
      works.push_back(self.context().Offload(
          [refs = std::vector(2000, other), told = self.context().Tell(other)]() mutable {
            EXPECT_THAT([&] { (void)refs[0].Add(); }, FailsWith("on another thread than its own"));
            EXPECT_THAT([&] { told.Add(); }, FailsWith("on another thread than its own"));
            while (!refs.empty()) refs.pop_back();
          }));
    }
    for (auto& work : works) co_await work;
    co_return co_await other.Add();
  };
  EXPECT_EQ(RunScript(), 1u);
}

TEST_F(Rules, ARefOfAClientWithAHostStaysOnItsThreadAndMayOutliveIt) {
  auto machine = UvMachine::Create({.node = "app"}).value();
  auto client = std::make_unique<Client>(machine->control(), ClientOptions{{kNobody}});
  const auto counter = client->Get<Counter>("a");
  std::jthread([&] {
    EXPECT_THAT([&] { (void)counter.Add(); }, FailsWith("on another thread than its own"));
  });
  auto open = counter.Add();
  client = nullptr;
  EXPECT_THAT([&] { open.Wait(machine->wait_scope()); }, FailsWith("has ended"));
  EXPECT_THAT([&] { counter.Add().Wait(machine->wait_scope()); }, FailsWith("has ended"));
  EXPECT_ANY_THROW((void)UvMachine::Create({.node = "second"}));
}

TEST_F(Rules, RefsAndTimersMayOutliveTheirActor) {
  EmbeddedNode node(Settings());
  static Counter::Ref ref;
  static ActorTimer timer;
  Scripted::script = [](Scripted& self) -> Task<uint64_t> {
    ref = self.context().Get<Counter>("b");
    timer = self.context().StartTimer({.every = absl::Hours(1)}, [] {});
    self.context().Erase();
    co_return 0;
  };
  Add(node, 0);
  Scripted::script = [](Scripted&) -> Task<uint64_t> {
    EXPECT_FALSE(std::exchange(timer, {}).running());
    auto outcome = co_await Settled(std::exchange(ref, {}).Value());
    co_return 1;
  };
  EXPECT_EQ(Add(node, 0), 1u);
}

// ---- Observers

class Watcher final : public Counter::Actor {
 public:
  explicit Watcher(std::function<void()> on_call) : on_call_(std::move(on_call)) {}
  ~Watcher() noexcept override { destroyed_on = std::this_thread::get_id(); }
  static inline std::thread::id destroyed_on;

 private:
  Task<uint64_t> Add(uint64_t by) override {
    destroyed_on = {};
    on_call_();
    EXPECT_EQ(destroyed_on, std::thread::id());
    co_return by;
  }
  Task<uint64_t> Value() const override { co_return 0; }

  const std::function<void()> on_call_;
};

TEST_F(Rules, AnyThreadMayDestroyAnObserverBeforeOrAfterItsClient) {
  EmbeddedNode node(Settings());
  auto client = std::make_unique<Client>(ClientOptions{{node.address()}});
  const auto observe = [&]() -> Task<Observer<Watcher>> {
    const std::function<void()> nothing = [] {};
    co_return client->Observe<Watcher>(nothing);
  };
  EXPECT_THAT([&] { client->Observe<Watcher>([] {}); }, FailsWith("within Client::Run()"));
  auto first = client->Run(observe).Wait();
  auto second = client->Run(observe).Wait();
  const Counter::Ref ref = first.ref();
  EXPECT_EQ(ref.Add(3).Wait(), 3u);
  first = {};
  EXPECT_NE(Watcher::destroyed_on, std::thread::id());
  EXPECT_NE(Watcher::destroyed_on, std::this_thread::get_id());
  EXPECT_THAT([&] { ref.Add().Wait(); }, FailsWith("has been dropped"));
  client = nullptr;
  second = {};
}

TEST_F(Rules, AnObserverMayDestroyItsClient) {
  EmbeddedNode node(Settings());
  auto machine = UvMachine::Create({.node = "app"}).value();
  auto client = std::make_unique<Client>(machine->control(), ClientOptions{{node.address()}});
  Observer<Watcher> watcher;
  watcher = client->Observe<Watcher>([&] {
    client = nullptr;
    watcher = {};
  });
  EXPECT_THAT([&] { watcher.ref().Add().Wait(machine->wait_scope()); }, FailsWith("has ended"));
  machine->wait_scope().poll();
  EXPECT_EQ(Watcher::destroyed_on, std::this_thread::get_id());
}

// ---- Embedded nodes

TEST_F(Rules, AnActorCannotStopItsNode) {
  EmbeddedNode node(Settings());
  Scripted::script = [&](Scripted& self) {
    EXPECT_THAT([&] { node.Stop(); }, FailsWith("by the node's own code"));
    return self.context().Offload([&] {
      EXPECT_THAT([&] { node.Stop(); }, FailsWith("by the node's own code"));
      return uint64_t{1};
    });
  };
  EXPECT_EQ(Add(node, 0), 1u);
  std::jthread other([&] { EXPECT_NO_THROW(node.Stop()); });
  EXPECT_NO_THROW(node.Stop());
}

TEST_F(Rules, AnActorMayDestroyItsNode) {
  InNewProcess([] {
    auto node = std::make_unique<EmbeddedNode>(Settings());
    const std::string address = node->address();
    static std::promise<void> destroyed;  // Static, because the node's threads outlive this scope.
    Scripted::script = [&](Scripted&) -> Task<uint64_t> {
      node = nullptr;
      destroyed.set_value();
      co_return 1;
    };
    // The node may end before it has sent the reply, and no other node can take its place.
    Client client({address});
    const auto perhaps_answered = client.Get<Counter>("a").Add(0);
    destroyed.get_future().wait();

    // The node ends by itself. If it does not, the alarm ends this loop.
    for (std::string error; error.find("Connection refused") == std::string::npos;) {
      try {
        Client({address}).Get<Counter>("b").WithDeadline(absl::Milliseconds(200)).Value().Wait();
      } catch (const Error& e) {
        error = e.what();
      }
    }
  });
}

TEST_F(Rules, OnlyOneNodeHandlesCrashes) {
  InNewProcess([] {
    const auto start = [] { return EmbeddedNode(Settings(), {.handles_crashes = true}); };
    auto first = start();
    EXPECT_THAT([&] { start(); }, FailsWith("another node of this process has handles_crashes"));
    first.Stop();
    start();
  });
}

TEST_F(Rules, AProgramMayExitWhileItsNodeAndClientRun) {
  const auto run = [] {
    static EmbeddedNode node(Settings());
    static Client client({node.address()});
    client.Get<Counter>("a").Add().Wait();
    (void)client.Get<Counter>("a").Add();
    std::exit(7);
  };
  EXPECT_EXIT(run(), ExitedWithCode(7), "");
}

// ---- What a process inherits

TEST_F(Rules, AChildOfForkGetsErrorsAndLeavesTheParentAlone) {
  auto node = std::make_unique<EmbeddedNode>(Settings());
  auto client = std::make_unique<Client>(ClientOptions{{node->address()}});
  const auto counter = client->Get<Counter>("a");
  auto open = counter.Add();
  EXPECT_EQ(counter.Add().Wait(), 2u);
  const auto child = [&] {
    EXPECT_THAT([&] { open.Wait(); }, FailsWith("made before fork()"));
    EXPECT_THAT([&] { counter.Add().Wait(); }, FailsWith("made before fork()"));
    EXPECT_THAT([&] { client->Get<Counter>("b").Add().Wait(); }, FailsWith("made before fork()"));
    EXPECT_THAT([&] { node->Stop(); }, FailsWith("made before fork()"));
    const std::string address = node->address();
    client = nullptr;
    node = nullptr;
    if (TROUPE_TEST_SLOWDOWN > 1) return;  // Sanitizers allow no new thread here.
    EXPECT_EQ(Client({address}).Get<Counter>("b").Add().Wait(), 1u);
  };
  EXPECT_EQ(InChild(child), 0);
  EXPECT_EQ(open.Wait(), 1u);
  EXPECT_EQ(counter.Add().Wait(), 3u);
}

TEST_F(Rules, ProgramsThatTheProcessStartsInheritNoDescriptor) {
  const auto inheritable = [] {
    std::vector<int> found;
    for (int fd = 0; fd < 1024; ++fd) {
      if (::fcntl(fd, F_GETFD) == 0) found.push_back(fd);
    }
    return found;
  };
  const auto before = inheritable();
  EmbeddedNode node(Settings());
  Client client({node.address()});
  client.Get<Counter>("a").Add().Wait();
  // A file that is only read, such as one in /proc, is open for a moment.
  for (int i = 0; i < 100 && inheritable() != before; ++i) absl::SleepFor(absl::Milliseconds(10));
  EXPECT_EQ(inheritable(), before);
}

TEST_F(Rules, ClosedStandardDescriptorsBecomeDevNull) {
  InNewProcess([] {
    for (int fd = 0; fd <= 2; ++fd) ::close(fd);
    EXPECT_EQ(Add(EmbeddedNode(Settings("info")), 1), 1u);
    EXPECT_EQ(std::filesystem::read_symlink("/proc/self/fd/2"), "/dev/null");
  });
}

TEST_F(Rules, ANodeWithoutAReaderOfItsLogAndWithBlockedOrIgnoredSignalsStillEndsOnSigterm) {
  InNewProcess([] {
    int log[2];
    ASSERT_EQ(::pipe(log), 0);
    ::dup2(log[1], STDERR_FILENO);
    std::signal(SIGTERM, SIG_IGN);
    sigset_t blocked;
    ::sigemptyset(&blocked);
    ::sigaddset(&blocked, SIGTERM);
    ::pthread_sigmask(SIG_BLOCK, &blocked, nullptr);
    const std::jthread operator_thread([&] {
      std::string lines;
      for (char c; !lines.ends_with(" ready ") && ::read(log[0], &c, 1) == 1;) lines += c;
      ::close(log[0]);
      ::kill(::getpid(), SIGXFSZ);
      ::kill(::getpid(), SIGTERM);
    });
    EXPECT_EQ(Settings("info").Run(), 0);
  });
}

TEST_F(Rules, AChildsExitCodeIsKnownThoughSigchldWasIgnored) {
  InNewProcess([] {
    std::signal(SIGCHLD, SIG_IGN);
    const auto child =
        ChildProcess::Start({"sh", {"sh", "-c", "exit 3"}, "CHANNEL", SOCK_STREAM}).value();
    while (!child->ended()) absl::SleepFor(absl::Milliseconds(1));
    EXPECT_EQ(ShellCodeOf(child->End()), 3);
  });
}

TEST_F(Rules, TooFewDescriptorsAreAnError) {
  if (TROUPE_TEST_SLOWDOWN > 1) GTEST_SKIP() << "sanitizers need descriptors of their own";
  InNewProcess([] { TryWithLimits(RLIMIT_NOFILE, 1024, [] {}); });
}

TEST_F(Rules, TooFewThreadsAreAnError) {
  if (::geteuid() != 0 || TROUPE_TEST_SLOWDOWN > 1) {
    GTEST_SKIP() << "the limit counts all threads of a user, so this needs a user of its own";
  }
  InNewProcess([] {
    TryWithLimits(RLIMIT_NPROC, 100, [] {
      if (::setuid(40'000 + ::getpid() % 20'000) != 0) std::_Exit(2);
    });
  });
}

}  // namespace rules
}  // namespace troupe
