// The program of the tests of versions: a node whose actors store something with every module that
// has a stored format, and the clients for it.
//
//   troupe-test-keeper FLAG...                  runs a node
//   troupe-test-keeper fill NODES NAME          stores data, and leaves work unfinished
//   troupe-test-keeper check NODES NAME         expects that data, and lets the work finish
//   troupe-test-keeper churn NODES              writes enough for a checkpoint
//   troupe-test-keeper load NODES NAME FILE     makes calls while FILE exists
//   troupe-test-keeper audit NODES NAME         expects that these calls have had all their effects
//
// `check` also reads what earlier releases have stored. So what `fill` stores under a name must not
// change: give data of a new kind a check that passes if it is absent.
#include <algorithm>
#include <filesystem>
#include <iostream>
#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "keeper.troupe.h"
#include "troupe/actors/client.h"
#include "troupe/actors/main.h"
#include "troupe/disk/disk.h"
#include "troupe/ops/ops.h"
#include "troupe/patterns/topic.h"
#include "troupe/patterns/topic_actor.h"
#include "troupe/queries/queries.h"
#include "troupe/reminders/reminders.h"
#include "troupe/state_map/disk_map.h"
#include "troupe/state_map/state_map.h"
#include "troupe/transactions/transaction.h"
#include "troupe/watches/watches.h"
#include "troupe/workflows/workflow.h"

namespace {

constexpr uint64_t kFilledSteps = 5, kWaitingCalls = 3;
constexpr int kLanes = 3;

class KeeperActor final : public Keeper::Actor,
                          public troupe::WithReminders,
                          public troupe::WithWatches {
 public:
  static Task<uint64_t> Order(Workflow& flow, uint64_t amount) {
    flow.Step("open", [](KeeperActor& self) { self.state_.text += "opened"; });
    const uint64_t paid = co_await flow.Get<Keeper>(absl::StrCat("till.", flow.id())).Add();
    if (flow.Patched("fee")) amount += 100;
    const auto approval = co_await flow.Receive<Keeper::Approve>();
    co_return amount + paid + approval.extra;
  }

 private:
  std::string Key(const char* suffix) const { return std::string(context().key()) + suffix; }

  Task<Keeper::ReadReply> Read() const override {
    Keeper::ReadReply out{.state = state_};
    for (const auto& entry : entries_) out.entries += entry.value;
    const std::optional<uint64_t> shelved = co_await shelf_.Get("count");
    out.shelved = shelved.value_or(0);
    co_return out;
  }
  Task<uint64_t> Add() override {
    const uint64_t slot = ++state_.count % 500;
    entries_.Put(slot, entries_.Get(slot).value_or(0) + 1);
    co_await shelf_.Put("count", state_.count);
    co_return state_.count;
  }
  Task<void> Ring() override { co_await Add(); }
  Task<uint64_t> Step() override {
    const uint64_t count = co_await Add();
    context().Tell<Keeper>(Key(".told")).Add();
    GetTopic<Bell>(context(), Key("")).Tell([](auto& all) { all.Ring(); });
    co_await context().Get<Keeper>(Key(".called")).Add();
    auto both = Transact(context(), [this](troupe::Transaction& tx) -> Task<void> {
      co_await tx.Get<Keeper>(Key(".left")).Add();
      co_await tx.Get<Keeper>(Key(".right")).Add();
    });
    co_await both;
    co_return count;
  }
  Task<void> Subscribe(std::string topic) override {
    co_await GetTopic<Bell>(context(), topic).Subscribe(Self());
  }
  Task<void> SetText(std::string text) override {
    state_.text = std::move(text);
    co_return;
  }

  Task<void> LeaveOpen() override {
    SetReminder(context(), "tick", {.every = absl::Seconds(1)});
    SetReminder(context(), "yearly", {.cron = "@yearly", .time_zone = "UTC"});
    WatchActor(context(), context().Get<Keeper>(Key(".watched")));
    context().Tell<Keeper>(Key(".failing")).Fail();
    context().Tell<Keeper>(Key(".waiting")).WaitForGate();
    for (uint64_t i = 0; i < kWaitingCalls; ++i) context().Tell<Keeper>(Key(".waiting")).Add();
    co_return;
  }
  Task<void> WaitForGate() override {
    co_await context().Get<Keeper>(Key(".effect")).Add();
    for (;;) {
      const auto gate = co_await context().Get<Keeper>(Key(".gate")).Read();
      if (gate.state.count > 0) break;
      co_await context().Sleep(absl::Milliseconds(500));
    }
    state_.text = absl::StrCat("passed with ", state_.count);
  }
  Task<void> Fail() override { throw troupe::Error("this call always fails"); }
  Task<void> Erase() override {
    context().Erase();
    co_return;
  }
  Task<void> OnReminder(const troupe::DueReminder& reminder) override {
    state_.ticks += reminder.name == "tick";
    co_return;
  }
  Task<void> OnNotice(const troupe::Notice& notice) override {
    state_.notices += notice.why == troupe::Notice::Why::kErased;
    co_return;
  }

  troupe::StateMap<uint64_t, uint64_t> entries_{*this, "entries"};
  troupe::DiskMap<std::string, uint64_t> shelf_{*this, "shelf"};
};

// The clients' side. All calls have the default deadline, and any error ends the program.
class Caller {
 public:
  Caller(const std::string& nodes, std::string name)
      : client_(troupe::ClientOptions{.nodes = absl::StrSplit(nodes, ',')}),
        name_(std::move(name)) {}

  void Fill() {
    At(".subscriber").Subscribe(name_).Wait();
    for (uint64_t i = 0; i < kFilledSteps; ++i) At("").Step().Wait();
    At("").SetText("kept").Wait();
    At(".watched").Add().Wait();
    At("").LeaveOpen().Wait();
    AddOnce();
    At(".orders").Order(name_, 20).Wait();
    AwaitCount("till." + name_, 1);
    AwaitCount(name_ + ".waiting.effect", 1);
    AwaitEffectsOfSteps(name_);
  }

  void Check() {
    Expect("the steps", AwaitEffectsOfSteps(name_), kFilledSteps);
    Expect("the text", Read(name_).state.text == "kept", true);
    At("").Step().Wait();
    Expect("the steps after one more", AwaitEffectsOfSteps(name_), kFilledSteps + 1);

    Expect("the answer under an idempotency key", AddOnce(), 1);
    Expect("a call after it", At(".once").Add().Wait(), 2);

    const uint64_t ticks = Read(name_).state.ticks;
    Await("the reminder", [&] { return Read(name_).state.ticks > ticks; });
    At(".watched").Erase().Wait();
    Await("the notice", [&] { return Read(name_).state.notices == 1; });

    At(".waiting.gate").Add().Wait();
    AwaitCount(name_ + ".waiting", kWaitingCalls);
    Expect("the order of one-way calls", Read(name_ + ".waiting").state.text == "passed with 0",
           true);
    Expect("the effects of the replayed method", Read(name_ + ".waiting.effect").state.count, 1);

    At(".orders").Approve(name_, 3000).Wait();
    Expect("the workflow's result", At(".orders").OrderResult(name_).Wait(), 3121);
    Expect("the workflow's steps", Read(name_ + ".orders").state.text == "opened", true);
    Expect("the workflow's calls", Read("till." + name_).state.count, 1);
  }

  void Churn() {
    for (char i = 0; i < 40; ++i) At("").SetText(std::string(1 << 20, 'A' + i)).Wait();
    At("").Erase().Wait();
  }

  // Prints the same lines as Audit(), from the answers that it has got.
  void Load(const std::filesystem::path& file) {
    std::vector<uint64_t> counts(kLanes);
    std::vector<absl::Duration> longest(kLanes);
    std::vector<std::thread> lanes;
    for (int lane = 0; lane < kLanes; ++lane) {
      lanes.emplace_back([&, lane] {
        const std::string key = absl::StrCat(name_, lane);
        client_.Get<Keeper>(key + ".subscriber").Subscribe(key).Wait();
        while (std::filesystem::exists(file)) {
          const absl::Time began = absl::Now();
          Expect("the count of " + key, client_.Get<Keeper>(key).Step().Wait(), ++counts[lane]);
          longest[lane] = std::max(longest[lane], absl::Now() - began);
          absl::SleepFor(absl::Milliseconds(10));
        }
      });
    }
    for (std::thread& lane : lanes) lane.join();
    for (const uint64_t count : counts) std::cout << count << "\n";
    std::cerr << "the longest took " << absl::ToInt64Milliseconds(std::ranges::max(longest))
              << " ms\n";
  }

  void Audit() {
    for (int lane = 0; lane < kLanes; ++lane)
      std::cout << AwaitEffectsOfSteps(absl::StrCat(name_, lane)) << "\n";
  }

 private:
  Keeper::Ref At(const char* suffix) { return client_.Get<Keeper>(name_ + suffix); }
  Keeper::ReadReply Read(const std::string& key) { return client_.Get<Keeper>(key).Read().Wait(); }
  uint64_t AddOnce() { return At(".once").WithIdempotencyKey("first")->Add().Wait(); }

  static void Expect(const std::string& what, uint64_t found, uint64_t expected) {
    if (found != expected)
      throw troupe::Error(absl::StrCat(what, ": expected ", expected, ", got ", found));
  }
  static void Await(const std::string& what, auto is_there) {
    for (const absl::Time late = absl::Now() + absl::Minutes(1); !is_there();) {
      if (absl::Now() > late) throw troupe::Error("waited in vain for " + what);
      absl::SleepFor(absl::Milliseconds(20));
    }
  }
  void AwaitCount(const std::string& key, uint64_t count) {
    Await("the count of " + key, [&] { return Read(key).state.count >= count; });
    const auto found = Read(key);
    Expect("the count of " + key, found.state.count, count);
    Expect("the StateMap of " + key, found.entries, count);
    Expect("the DiskMap of " + key, found.shelved, count);
  }
  // Returns the number of steps of `key`, once each has had each of its effects exactly once.
  uint64_t AwaitEffectsOfSteps(const std::string& key) {
    uint64_t steps = 0;
    // A restored backup may have a step that is still to end.
    Await("the last step of " + key,
          [&] { return (steps = Read(key).state.count) == Read(key + ".called").state.count; });
    for (const char* suffix : {"", ".called", ".told", ".left", ".right", ".subscriber"})
      AwaitCount(key + suffix, steps);
    return steps;
  }

  troupe::Client client_;
  const std::string name_;
};

}  // namespace

int main(int argc, char** argv) {
  if (argc < 3 || argv[1][0] == '-') {
    const absl::Duration century = absl::Hours(100 * 365 * 24);
    return troupe::Main(argc, argv)
        .With<troupe::Disk>()
        .With<troupe::Ops>()
        .With<troupe::Queries>()
        .With<troupe::Reminders>()
        .With<troupe::StateMaps>()
        .With<troupe::Topics>()
        .With<troupe::Transactions>()
        .With<troupe::Watches>()
        .With<troupe::Workflows>()
        .Host<KeeperActor>({.durable = true, .idempotency_ttl = century, .expire_after = century})
        .Host<troupe::Topic>()
        .Run();
  }
  const std::string mode = argv[1];
  Caller caller(argv[2], argc > 3 ? argv[3] : mode);
  if (mode == "fill") {
    caller.Fill();
  } else if (mode == "check") {
    caller.Check();
  } else if (mode == "churn") {
    caller.Churn();
  } else if (mode == "load" && argc == 5) {
    caller.Load(argv[4]);
  } else if (mode == "audit") {
    caller.Audit();
  } else {
    std::cerr << "expected fill, check, churn, load or audit: see keeper.cc\n";
    return 2;
  }
}
