// The actors of plaza.capnp.
#pragma once

#include <string>

#include "plaza.troupe.h"
#include "troupe/actors/registry.h"
#include "troupe/patterns/topic.h"
#include "troupe/presence/presence.h"
#include "troupe/reminders/reminders.h"

namespace troupe {

class StallActor final : public Stall::Actor, public WithPresence {
  Task<void> OnJoin(std::string user) override { return Say("hall", user + " joins"); }
  Task<void> OnLeave(std::string user) override { return Say("hall", user + " leaves"); }
  Task<uint64_t> Add(uint64_t by) override { co_return state_.value += by; }
  Task<uint64_t> Value() const override { co_return state_.value; }
  Task<void> Say(std::string topic, std::string text) override {
    GetTopic<Crier>(context(), topic).Tell([&](auto& all) { all.Said(text); });
    co_return;
  }
  Task<uint64_t> Slow(uint32_t ms) override {
    ++state_.value;
    auto slept = context().Sleep(absl::Milliseconds(ms));
    co_await slept;
    co_return state_.value;
  }
  Task<void> Refuse(std::string text) override {
    KJ_REQUIRE(!text.empty());
    throw NoDeal::Error({text});
  }
  Task<std::string> Big(uint32_t bytes) const override { co_return std::string(bytes, 'x'); }
  Task<bool> Welcomes(std::string) const override { co_return true; }
  Task<void> Secret() override { co_return; }
  Task<void> Meet(Stall::Ref) override { co_return; }
};

inline void HostPlaza(Registry& registry) {
  registry.Host<StallActor>();
  registry.Host<Topic>();
  registry.With<Presence>();
  registry.With<Reminders>();
  registry.With<Topics>();
  registry.Know<Crier>();
}

}  // namespace troupe
