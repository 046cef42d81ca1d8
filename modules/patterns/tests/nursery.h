// NurseryActor: a test actor with the children "a", "b" and "c". Its methods pass the calls of a
// test on to the children.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "counter.h"
#include "nursery.troupe.h"
#include "troupe/actors/actor.h"
#include "troupe/patterns/child_objects.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/task.h"

namespace troupe {

// Shared by a test and the children: records what happens to the children, and tells them how to
// behave. The sets and lists contain names of children.
struct NurseryOffice {
  ChildObjectsOptions options;
  ChildOptions child;
  std::vector<std::string> made;       // Children in the order of their construction.
  std::vector<std::string> activated;  // Children in the order of their activation.
  std::vector<std::string> gone;
  std::set<std::string> fails_to_make, fails_to_activate;
  std::set<std::string> parents;  // Children that have a child "a" of their own.
  uint64_t objects = 0;           // NurseryActor objects made so far.
  Nursery::Ref kept;              // A ref that a child leaves here and that outlives the child.
};

class PartActor final : public Part::Actor {
 public:
  PartActor(NurseryOffice& office, std::string name) : office_(office), name_(std::move(name)) {
    office_.made.push_back(name_);
    KJ_REQUIRE(!office_.fails_to_make.contains(name_), "told to fail to be made");
  }
  ~PartActor() noexcept(false) { office_.gone.push_back(name_); }

 private:
  Task<void> OnActivate() override {
    auto later = kj::evalLater([] {});
    co_await later;
    KJ_REQUIRE(!office_.fails_to_activate.contains(name_), "told to fail to activate");
    office_.activated.push_back(name_);
    if (office_.parents.contains(name_)) {
      own_.emplace(context(), ChildObjectsOptions{.restarts_max = 0});
      grandchild_ = own_->Start<PartActor>("a", std::ref(office_), "a of " + name_);
    }
  }
  Task<uint64_t> Add(uint64_t by) override {
    if (grandchild_) {
      auto added = grandchild_.Add(by);
      co_return co_await added;
    }
    co_return value_ += by;
  }
  Task<void> Fail(std::string text) override {
    if (grandchild_) {
      auto failed = grandchild_.Fail(text);
      // Ignores the error, so that this child does not fail.
      auto settled = co_await Settled(failed);
      co_return;
    }
    co_await ::troupe::Fail(text);
  }
  Task<void> FailAs(uint16_t type) override {
    co_await ::troupe::Fail(static_cast<kj::Exception::Type>(type), "told to fail as it is");
  }
  Task<void> Hang() override { return kj::Promise<void>(kj::NEVER_DONE); }
  Task<void> Leave() override {
    context().Deactivate();
    co_return;
  }
  Task<uint64_t> Count(std::string key) override {
    auto request = context().Get<Counter>(key).addRequest();
    request.setBy(1);
    auto added = request.send();
    auto answer = co_await added;
    co_return answer.getValue();
  }
  Task<uint64_t> AskSibling(Part::Ref sibling) override {
    auto added = sibling.Add(1);
    co_return co_await added;
  }
  Task<void> AskParent(std::string key) override {
    auto asked = context().Get<Nursery>(key).Touch();
    co_await asked;
  }
  Task<void> FailLater() override {
    timer_ = context().StartTimer({.after = absl::Milliseconds(10)}, []() -> kj::Promise<void> {
      return Failed("told to fail later");
    });
    co_return;
  }

  Task<void> Misuse(std::string what) override {
    if (what == "tell") context().Tell<Nursery>("n").Touch();
    if (what == "keep") office_.kept = context().Get<Nursery>("n");
    co_return;
  }

  NurseryOffice& office_;
  const std::string name_;
  uint64_t value_ = 0;
  ActorTimer timer_;
  std::optional<ChildObjects> own_;
  Part::Ref grandchild_;
};

class NurseryActor final : public Nursery::Actor {
 public:
  explicit NurseryActor(NurseryOffice& office) : office_(office), object_(++office.objects) {}

 private:
  Task<void> OnActivate() override {
    children_.emplace(context(), office_.options);
    for (const auto* name : {"a", "b", "c"}) Start(name, office_.child);
    co_return;
  }
  void Start(const std::string& name, ChildOptions options) {
    children_->StartWith<PartActor>(
        name,
        [this_office = &office_, name] { return std::make_unique<PartActor>(*this_office, name); },
        options);
  }
  Part::Ref At(const std::string& child) { return children_->Ref<Part>(child); }

  Task<uint64_t> Add(std::string child, uint64_t by) override { return At(child).Add(by); }
  Task<void> AddOften(std::string child, uint32_t times) override {
    for (uint32_t i = 0; i < times; ++i) co_await At(child).Add(1);
  }
  Task<void> Fail(std::string child, std::string text) override {
    auto failed = At(child).Fail(text);
    if (text != "and is replaced") co_return co_await failed;
    co_await Settled(failed);
    Start("substitute", ChildOptions());
  }
  Task<void> FailAs(std::string child, uint16_t type) override { return At(child).FailAs(type); }
  Task<void> Hang(std::string child, uint64_t ms) override {
    return At(child).WithDeadline(absl::Milliseconds(static_cast<int64_t>(ms))).Hang();
  }
  Task<void> Leave(std::string child) override { return At(child).Leave(); }
  Task<uint64_t> Count(std::string child, std::string key) override { return At(child).Count(key); }
  Task<uint64_t> AskSibling(std::string child, std::string sibling) override {
    return At(child).AskSibling(At(sibling));
  }
  Task<void> AskParent(std::string child) override {
    return At(child).AskParent(std::string(context().key()));
  }
  Task<void> FailLater(std::string child) override { return At(child).FailLater(); }
  Task<bool> Stop(std::string child) override { co_return children_->Stop(child); }
  Task<void> Start(std::string child, uint16_t restart) override {
    Start(child, {.restart = static_cast<ChildOptions::Restart>(restart)});
    co_return;
  }
  Task<void> TellChild(std::string child) override {
    context().Tell(At(child)).Hang();
    co_return;
  }
  Task<void> GiveAway(std::string child, Nursery::Ref to) override { return to.Take(At(child)); }
  Task<void> Take(Part::Ref part) override { return part.Hang(); }
  Task<std::string> HangWhile(std::string child, std::string fails) override {
    auto hangs = At(child).Hang().AsPromise().eagerlyEvaluate(nullptr);
    auto failed = At(fails).Fail("told to fail");
    (void)co_await Settled(failed);
    auto settled = co_await Settled(hangs);
    co_return settled.ok() ? "nothing" : Words(settled.error());
  }
  Task<uint64_t> Touch() override {
    ++touched_;
    co_return object_;
  }
  Task<void> StartMany(uint32_t count) override {
    for (uint32_t i = 0; i < count; ++i) Start("many" + std::to_string(i), office_.child);
    co_return;
  }
  Task<void> Misuse(std::string child, std::string what) override { return At(child).Misuse(what); }
  Task<void> CallAsOther(std::string child) override {
    return children_->Ref<Nursery>(child).Touch().AsPromise().ignoreResult();
  }
  void Save(NurseryState::Builder out) const override { out.setTouched(touched_); }
  void Load(NurseryState::Reader in) override { touched_ = in.getTouched(); }

  NurseryOffice& office_;
  const uint64_t object_;
  uint64_t touched_ = 0;
  std::optional<ChildObjects> children_;
};

}  // namespace troupe
