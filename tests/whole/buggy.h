// BuggyActor: a test actor that has a bug in any place where troupe runs a user's code. What the
// bug does is up to the test, so that simulated and real nodes can host the same actor.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "buggy.troupe.h"
#include "troupe/actors/registry.h"
#include "troupe/patterns/child_objects.h"
#include "troupe/reminders/reminders.h"

namespace troupe {

// Commits the named bug. Does nothing if the name is empty.
using CommitBug = std::function<kj::Promise<void>(const std::string& bug)>;

class BuggyPartActor final : public BuggyPart::Actor {
 public:
  explicit BuggyPartActor(CommitBug commit) : commit_(std::move(commit)) {}
  ~BuggyPartActor() noexcept(false) { (void)commit_(in_destructor_); }

 private:
  // A bug that begins with ~ is one of the destructor.
  Task<void> Hit(std::string bug) override {
    if (!bug.starts_with('~')) return commit_(bug);
    in_destructor_ = bug.substr(1);
    context().Deactivate();
    return kj::READY_NOW;
  }

  const CommitBug commit_;
  std::string in_destructor_;
};

// Commits the bug that a call names in its metadata.
class BuggyInterceptor final : public Interceptor {
 public:
  explicit BuggyInterceptor(CommitBug commit) : commit_(std::move(commit)) {}
  void Before(CallInfo& call) override { (void)commit_(std::string(call.received.Find("bug"))); }

 private:
  const CommitBug commit_;
};

class BuggyActor final : public Buggy::Actor, public WithReminders {
 public:
  explicit BuggyActor(CommitBug commit) : commit_(std::move(commit)) {}
  ~BuggyActor() noexcept(false) { (void)In(place_ == "idle" ? "idle" : "destructor"); }

  static void Register(Registry& registry, const CommitBug& commit, ActorTypeOptions options = {}) {
    registry.Host<BuggyActor>([commit] { return std::make_unique<BuggyActor>(commit); }, options);
    registry.Host<BuggyPartActor>([commit] { return std::make_unique<BuggyPartActor>(commit); });
  }

 private:
  kj::Promise<void> In(std::string_view place) const {
    return commit_(place == place_ ? bug_ : "");
  }
  kj::Promise<void> Pause() { return context().Sleep(absl::Milliseconds(1)); }
  Buggy::Ref Neighbour() { return context().Get<Buggy>(context().KeyBeside("neighbour")); }

  Task<uint64_t> Add(uint64_t by) override { co_return value_ += by; }
  Task<uint64_t> Value() const override { co_return value_; }
  Task<void> Peek(std::string bug) const override { return commit_(bug); }

  Task<void> Hit(std::string place, std::string bug) override {
    value_ += 1000;
    place_ = place;
    bug_ = bug;
    if (place == "after a wait") return AfterAWait();
    if (place == "after a call") return AfterACall();
    if (place == "continuation") return Pause().then([this] { (void)commit_(bug_); });
    if (place == "chain") return Pause().then([this] { return commit_(bug_); });
    if (place == "offload")
      return context().Offload([commit = commit_, bug] { (void)commit(bug); });
    if (place == "callee") return Neighbour().Hit("method", bug);
    if (place == "direct read") return ReadDirectly();
    if (place == "pool") return context().Pool<BuggyPart>().Hit(bug);
    if (place == "child") {
      children_.emplace(context());
      return children_->Start<BuggyPartActor>("part", commit_).Hit(bug);
    }
    if (place == "told") context().Tell<Buggy>("bad").Hit("method", bug);
    if (place == "told twice") context().Tell<Buggy>("bad").Hit("told", bug);
    if (place == "reminder") SetReminder(context(), "bug", {.after = absl::Milliseconds(200)});
    if (place == "timer") StartTimer();
    if (place == "load" || place == "deactivate" || place == "destructor") context().Deactivate();
    return In("method");
  }
  Task<void> AfterAWait() {
    auto pause = Pause();
    co_await pause;
    auto committed = commit_(bug_);
    co_await committed;
    auto more = Pause();
    co_await more;
  }
  Task<void> AfterACall() {
    auto added = context().Get<Buggy>("witness").Add(1);
    [[maybe_unused]] const uint64_t value = co_await added;
    auto committed = commit_(bug_);
    co_await committed;
  }
  Task<void> ReadDirectly() {
    auto awake = Neighbour().Value();
    [[maybe_unused]] const uint64_t value = co_await awake;
    auto peeked = Neighbour().Peek(bug_);
    co_await peeked;
  }
  void StartTimer() {
    timer_ = context().StartTimer({.after = absl::Milliseconds(200)},
                                  [this]() -> Task<void> { return In("timer"); });
  }

  Task<void> OnActivate() override {
    if (place_ == "timer") StartTimer();
    co_return;
  }
  Task<void> OnDeactivate() override { return In("deactivate"); }
  Task<void> OnReminder(const DueReminder&) override {
    ++value_;
    return In("reminder");
  }

  void Save(BuggyState::Builder out) const override {
    (void)In("save");
    out.setValue(value_);
    out.setPlace(place_.c_str());
    out.setBug(bug_.c_str());
  }
  void Load(BuggyState::Reader in) override {
    value_ = in.getValue();
    place_ = in.getPlace().cStr();
    bug_ = in.getBug().cStr();
    (void)In("load");
  }

  const CommitBug commit_;
  uint64_t value_ = 0;
  std::string place_, bug_;
  ActorTimer timer_;
  std::optional<ChildObjects> children_;
};

}  // namespace troupe
