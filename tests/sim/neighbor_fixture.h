// NeighborFixture: a simulated cluster that hosts the test actor Neighbor (neighbor.capnp).
#pragma once

#include <algorithm>
#include <map>
#include <string>

#include "cluster_fixture.h"
#include "neighbor.troupe.h"
#include "troupe/actors/module_context.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/runtime/fail.h"

namespace troupe {

// Shows a test what the actors have done, even if their changes are not acknowledged yet.
struct NeighborLog {
  std::map<std::string, uint64_t> added;  // The sum of all calls of add() and look("+N").
  uint64_t taken = 0;                     // How many calls of take() have succeeded.
  uint64_t out_of_order = 0;
  std::map<uint64_t, int> refusals;  // How often take() refuses each number with OVERLOADED.
  absl::Duration take_lasts;         // How long take() waits.
  absl::Duration add_many_waits;     // How long addMany() waits after its calls.
  bool save_fails = false;           // Save() throws.
  std::vector<uint64_t> sent;
  std::string take_adds_to;  // take() begins with a call of add() of this actor.
  uint64_t filled = 0;
  uint64_t bounces = 0;
};

class NeighborActor final : public Neighbor::Actor {
 public:
  explicit NeighborActor(NeighborLog& log) : log_(log) {}

 private:
  Neighbor::Ref At(const std::string& key) const { return context().Get<Neighbor>(key); }
  std::string Key() const { return context().key(); }

  Task<uint64_t> Add(uint64_t by) override {
    log_.added[Key()] += by;
    co_return value_ += by;
  }
  Task<uint64_t> Look(std::string how) const override {
    if (how == "slowly" || how == "hastily") co_await context().Sleep(absl::Seconds(1));
    if (how == "fail") co_await Fail("told to fail");
    if (how.starts_with("+")) log_.added[Key()] += std::stoull(how);
    co_return value_;
  }
  Task<uint64_t> AddMany(std::string to, uint64_t times) override {
    const auto other = At(to);
    uint64_t value = 0;
    for (uint64_t i = 0; i < times; ++i) value = co_await other.Add(1);
    if (log_.add_many_waits > absl::ZeroDuration()) co_await context().Sleep(log_.add_many_waits);
    value_ += times;
    co_return value;
  }
  Task<void> Pass(std::string to, std::string report) override {
    const uint64_t value = co_await At(to).Add(1);
    co_await At(report).Add(value);
  }
  Task<uint64_t> Peek(std::string at, std::string how, std::string report) const override {
    const auto limit = how == "hastily" ? absl::Milliseconds(500) : absl::Seconds(20);
    const uint64_t value = co_await At(at).WithDeadline(limit).Look(how);
    if (!report.empty()) co_await At(report).Look("+" + std::to_string(value));
    co_return value;
  }
  Task<uint64_t> AddAndLook(std::string to) override {
    auto added = At(to).SlowAdd();
    auto looked = At(to).Look("");
    co_await added;
    co_return co_await looked;
  }
  Task<void> SlowAdd() override {
    co_await context().Sleep(absl::Milliseconds(10));
    ++value_;
  }
  Task<uint64_t> Descend(uint64_t depth) const override {
    if (depth == 0) co_return 0;
    const auto next = At("{chain}" + std::to_string(depth));
    co_return 1 + co_await next.Descend(depth - 1);
  }
  Task<void> TellMany(std::string to, uint64_t times) override {
    for (uint64_t i = 0; i < times; ++i) context().Tell<Neighbor>(to).Take(++value_);
    co_return;
  }
  Task<void> TellEach(std::string prefix, uint64_t count) override {
    for (uint64_t i = 0; i < count; ++i) {
      context().Tell<Neighbor>(prefix + std::to_string(i)).Take(1);
    }
    co_return;
  }
  Task<void> Take(uint64_t number) override {
    if (!log_.take_adds_to.empty()) co_await At(log_.take_adds_to).Add(1);
    if (log_.take_lasts > absl::ZeroDuration()) co_await context().Sleep(log_.take_lasts);
    if (log_.refusals[number]-- > 0) co_await Fail(kj::Exception::Type::OVERLOADED, "not now");
    log_.out_of_order += number != ++value_;
    ++log_.taken;
  }
  Task<void> Bounce(std::string to) override {
    ++log_.bounces;
    context().Tell<Neighbor>(to).Bounce(Key());
    co_return;
  }
  Task<void> FillMany(uint64_t count, uint64_t bytes) override {
    for (uint64_t i = 0; i < count; ++i) {
      const auto other = At(context().KeyBeside(std::to_string(i)));
      co_await other.Fill(bytes);
    }
  }
  Task<void> Fill(uint64_t bytes) override {
    filler_bytes_ = static_cast<unsigned>(bytes);
    ++log_.filled;
    co_return;
  }
  Task<void> ReportSlowly(std::string to) override {
    co_await context().Sleep(absl::Seconds(1));
    co_await At(to).Add(value_);
    co_await context().Sleep(absl::Seconds(1));
  }
  Task<void> AddAndReport(std::string to, std::string report) override {
    co_await At(to).Add(1);
    co_await context().Sleep(absl::Seconds(3));
    co_await At(to).ReportSlowly(report);
  }
  Task<void> Race(std::string slow, std::string fast, std::string report) override {
    auto first = At(slow).SlowAdd().AsPromise().then([] { return 1; });
    auto either = first.exclusiveJoin(At(fast).Add(1).AsPromise().then([](auto) { return 2; }));
    const int winner = co_await either;
    co_await At(report).Add(winner);
    co_await context().Sleep(absl::Seconds(1));
  }
  Task<void> RaceBackwards(std::string first, std::string second, std::string report) override {
    Task<int> one = At(first).Add(1).AsPromise().then([](auto) { return 1; });
    Task<int> either =
        At(second).Add(1).AsPromise().then([](auto) { return 2; }).exclusiveJoin(kj::mv(one));
    const int winner = co_await either;
    co_await At(report).Add(winner);
    co_await context().Sleep(absl::Seconds(1));
  }
  Task<bool> AddIfZero(std::string to) override {
    const uint64_t before = co_await At(to).Look("");
    if (before == 0) co_await At(to).Add(1);
    co_await context().Sleep(absl::Seconds(1));
    co_return before == 0;
  }
  Task<void> AddOrGiveUp(std::string to, std::string report) override {
    auto adding = At(to).WithDeadline(absl::Milliseconds(300)).Take(1);
    const auto added = co_await Settled(adding);
    co_await At(report).Add(added.ok() ? 1 : 2);
    co_await context().Sleep(absl::Seconds(3));
  }
  kj::Promise<Payload> Send(uint64_t value) {  // As Fetch() does.
    auto send = [this, value](SentBefore) {
      return ModuleContext::Of(context()).BeginEffect("a test").may_begin.then([this, value] {
        log_.sent.push_back(value);
        return ModuleContext::Of(context()).node().host.timer().afterDelay(kj::SECONDS).then([] {
          return PackBytes("");
        });
      });
    };
    return ModuleContext::Of(context()).Request({"a service", PackBytes(std::to_string(value))},
                                                kj::mv(send));
  }
  Task<void> LookAndSend(std::string at) override {
    const uint64_t value = co_await At(at).Look("");
    auto sent = Send(value);
    co_await sent;
  }
  Task<uint64_t> LookAndAdd(std::string to) override {
    auto looked = At(to).Look("");
    co_await At(to).Add(1);
    co_return co_await looked;
  }

  void Save(NeighborState::Builder out) const override {
    if (log_.save_fails) Throw(Failed("told not to save"));
    out.setValue(value_);
    out.initFiller(filler_bytes_);
  }
  void Load(NeighborState::Reader in) override { value_ = in.getValue(); }

  NeighborLog& log_;
  uint64_t value_ = 0;
  unsigned filler_bytes_ = 0;
};

class NeighborFixture : public ClusterFixture {
 protected:
  NeighborFixture() {
    registry_.Host<NeighborActor>([this] { return std::make_unique<NeighborActor>(log_); },
                                  {.idle_timeout = absl::Seconds(10)});
  }

  static ActorId IdOf(const std::string& key) { return {capnp::typeId<Neighbor>(), key}; }
  Neighbor::Ref At(const std::string& key) { return client_->Get<Neighbor>(key); }
  uint64_t ValueOf(const std::string& key) { return cluster_->Await(At(key).Look("")); }
  template <typename T>
  static kj::Promise<T> Begin(Task<T> task) {
    return kj::mv(task).AsPromise().eagerlyEvaluate(nullptr);
  }

  ShardEntry ShardFor(const std::string& key) {
    const auto map = cluster_->NewestMap();
    return map->shards[ShardOf(IdOf(key), *map)];
  }
  // Returns the key of another actor, whose primary is on a node that holds no replica of the shard
  // of the actor `key`.
  std::string FarFrom(const std::string& key) {
    const auto replicas = ShardFor(key).isr;
    for (int i = 0;; ++i) {
      const std::string far = "far" + std::to_string(i);
      if (std::ranges::find(replicas, ShardFor(far).primary) == replicas.end()) return far;
    }
  }
  // Cuts the primary of `key` off from the other replicas of its shard.
  void CutOffFollowersOf(const std::string& key) {
    const std::string primary = cluster_->PrimaryOf(IdOf(key));
    for (ReplicaId replica : ShardFor(key).isr) {
      const std::string other = cluster_->NewestMap()->FindBoot(replica)->name;
      if (other != primary) cluster_->Partition(primary, other);
    }
  }

  NeighborLog log_;
};

}  // namespace troupe
