// GuardActor: a test actor that watches other actors and nodes, and records the notices of their
// ends.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "counter.h"
#include "guard.troupe.h"
#include "troupe/actors/actor.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/task.h"
#include "troupe/watches/watches.h"

namespace troupe {

// Tells the GuardActors of a test how to behave.
struct GuardOffice {
  std::map<std::string, int> fails_notices;  // Guard key -> how often OnNotice() fails.
  std::set<std::string> fails_to_activate;
  std::set<std::string> watches_again;
  std::set<std::string> erased_as_they_go;  // Guards that erase themselves in OnDeactivate().
  bool holds = false;
  absl::Duration notice_lasts;
  bool counts_elsewhere = false;  // For each notice, a guard adds one to the Counter with its key.
};

class GuardActor final : public Guard::Actor, public WithWatches {
 public:
  explicit GuardActor(GuardOffice& office) : office_(office) {}

 private:
  Task<void> OnActivate() override {
    KJ_REQUIRE(!office_.fails_to_activate.contains(Key()), "told to fail to activate");
    co_return;
  }
  Task<void> OnDeactivate() override {
    if (office_.erased_as_they_go.contains(Key())) context().Erase();
    co_return;
  }
  Task<void> OnNotice(const Notice& notice) override { return Take(notice); }
  Task<void> Take(const Notice& notice) {
    notices_.push_back(absl::StrCat(Name(notice.why), " ", notice.who ? notice.who.key() : "node ",
                                    notice.node, ": ", notice.text));
    if (office_.counts_elsewhere) {
      auto request = context().Get<Counter>(Key()).addRequest();
      request.setBy(1);
      auto added = request.send();
      auto answer = co_await added;
    }
    if (office_.notice_lasts > absl::ZeroDuration()) co_await context().Sleep(office_.notice_lasts);
    if (office_.watches_again.contains(Key())) {
      if (notice.who) WatchActor(context(), notice.who);
      if (!notice.who) troupe::WatchNode(context(), notice.node);
    }
    if (office_.fails_notices[Key()] > 0) {
      --office_.fails_notices[Key()];
      co_await ::troupe::Fail(KJ_EXCEPTION(FAILED, "told to fail its notice"));
    }
  }

  Task<void> Watch(std::vector<Guard::Ref> who) override {
    for (const auto& guard : who) WatchActor(context(), guard);
    co_return;
  }
  Task<bool> Unwatch(Guard::Ref who) override { co_return UnwatchActor(context(), who); }
  Task<void> WatchNode(std::string name) override {
    troupe::WatchNode(context(), name);
    co_return;
  }
  Task<bool> UnwatchNode(std::string name) override {
    co_return troupe::UnwatchNode(context(), name);
  }
  Task<void> WatchAndFail(Guard::Ref who) override {
    WatchActor(context(), who);
    co_await ::troupe::Fail(KJ_EXCEPTION(FAILED, "told to fail"));
  }
  Task<void> Erase() override {
    context().Erase();
    co_return;
  }
  Task<void> EraseAndFail() override {
    context().Erase();
    co_await ::troupe::Fail(KJ_EXCEPTION(FAILED, "told to fail"));
  }
  Task<void> Fail() override { co_await ::troupe::Fail(KJ_EXCEPTION(FAILED, "told to fail")); }
  Task<void> FailByItself() override {
    timer_ = context().StartTimer({.after = absl::ZeroDuration()}, []() -> kj::Promise<void> {
      return KJ_EXCEPTION(FAILED, "told to fail by itself");
    });
    co_return;
  }
  Task<void> Peek(Guard::Ref who) const override {
    WatchActor(const_cast<ActorContext&>(context()), who);
    co_return;
  }
  Task<void> Notices(Guard::NoticesResults::Builder results) const override {
    Save(results.initState());
    co_return;
  }
  Task<void> WatchAndLeave(Guard::Ref who) override {
    WatchActor(context(), who);
    context().Deactivate();
    co_return;
  }

  Task<void> Say(Guard::Ref who, uint32_t times) override {
    for (uint32_t i = 0; i < times; ++i) context().Tell(who).Hold();
    co_return;
  }
  Task<void> Hold() override {
    if (!office_.holds) co_return;
    co_await ::troupe::Fail(KJ_EXCEPTION(OVERLOADED, "not now"));
  }

  void Save(GuardState::Builder out) const override {
    auto list = out.initNotices(static_cast<unsigned>(notices_.size()));
    for (unsigned i = 0; i < list.size(); ++i) list.set(i, notices_[i]);
  }
  void Load(GuardState::Reader in) override {
    for (auto notice : in.getNotices()) notices_.push_back(notice.cStr());
  }
  std::string Key() { return std::string(context().key()); }

  GuardOffice& office_;
  std::vector<std::string> notices_;
  ActorTimer timer_;
};

}  // namespace troupe
