// The actors of club.capnp.
#pragma once

#include <gmock/gmock.h>

#include "club.troupe.h"
#include "troupe/actors/who_calls.h"
#include "troupe/patterns/child_objects.h"
#include "troupe/patterns/pools.h"
#include "troupe/testing/harness.h"
#include "troupe/workflows/workflow.h"

namespace troupe {

using ::testing::HasSubstr;

inline std::string DescribeCaller(const ActorContext& context) {
  const CallerInfo caller = WhoCalls(context);
  std::string out = !caller.is_public     ? "nobody"
                    : caller.user.empty() ? "an anonymous user"
                                          : caller.user;
  for (const auto& [name, value] : caller.claims) out += " " + name + "=" + value;
  if (!caller.address.empty()) out += " at " + caller.address;
  return caller.is_direct ? out + " directly" : out;
}

class ClubPorterActor final : public Porter::Actor {
  Task<std::string> Who() override { co_return DescribeCaller(context()); }
};

class ClubActor final : public Club::Actor {
 public:
  static Task<void> Plan(Workflow& flow) {
    co_await flow.Sleep(absl::Seconds(20));
    co_await flow.Get<Club>("planned").Note("");
  }

 private:
  Task<void> OnActivate() override {
    child_ = children_.emplace(context()).Start<ClubPorterActor>("porter");
    co_return;
  }
  Task<void> Paid() override { co_return; }
  Task<void> Invite(Club::Ref, std::vector<Party::Value>) override { co_return; }
  Task<void> Admit(std::string user) override {
    state_.member = user;
    co_return;
  }
  Task<bool> IsMember(std::string user) const override {
    if (context().key() == "broken") throw std::runtime_error("a secret");
    co_return user == state_.member;
  }
  Task<std::string> Note(std::string via) override {
    state_.noted = co_await Peek(via, 0);
    co_return state_.noted;
  }
  Task<std::string> Noted() const override { co_return state_.noted; }
  Task<std::string> Peek(std::string via, uint32_t ms) const override {
    if (ms > 0) co_await context().Sleep(absl::Milliseconds(ms));
    if (via.empty()) co_return DescribeCaller(context());
    auto answer = AskVia(via, ms);
    co_return co_await answer;
  }
  Task<std::string> AskVia(const std::string& via, uint32_t ms) const {
    if (via == "pool") return context().Pool<Porter>().Who();
    if (via == "child") return child_.Who();
    if (via == "callback")
      return kj::evalLater([this] { return DescribeCaller(context()); }).eagerlyEvaluate(nullptr);
    if (via.starts_with("as ann ")) {
      const CallOptions ann{.metadata = MetadataOfUser("ann")};
      return context().Get<Club>("{a}relay", ann).Peek(via.substr(7), ms);
    }
    return context().Get<Club>(via).Peek("", ms);
  }

  std::optional<ChildObjects> children_;
  Porter::Ref child_;
};

class ClubTest : public ::testing::Test {
 protected:
  ClubTest() {
    harness.With<Pools>();
    harness.With<Workflows>();
    harness.Host<ClubActor>();
    harness.Host<ClubPorterActor>();
  }
  testing::Harness harness{{.nodes = 3, .renewal = testing::Renewal::kAsInProduction}};
};

}  // namespace troupe
