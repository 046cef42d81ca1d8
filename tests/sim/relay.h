// RelayActor: a test actor that passes a call on to another relay: by an ordinary or a one-way
// call, or through a pool, a child or a timer.
#pragma once

#include <optional>
#include <string>

#include "relay.troupe.h"
#include "troupe/actors/actor.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/task.h"

namespace troupe {

class HandActor final : public Hand::Actor {
  Task<void> Touch(std::string key) override {
    auto added = context().Get<Relay>(key).Add(1);
    co_await added;
  }
};

class RelayActor : public Relay::Actor {
  Task<uint64_t> Add(uint64_t by) override { co_return value_ += by; }
  Task<void> Pass(std::string to) override {
    auto added = context().Get<Relay>(to).Add(1);
    co_await added;
  }
  Task<void> Inform(std::string to) override {
    context().Tell<Relay>(to).Add(1);
    co_return;
  }
  Task<void> PassInRead(std::string to) const override {
    co_await context().Get<Relay>(to).Value();
  }
  Task<void> ReadNeighbour() override {
    auto read = context().Get<Relay>(context().KeyBeside("neighbour")).Value();
    co_await read;
  }
  Task<void> ByPool(std::string to) override { return context().Pool<Hand>().Touch(to); }
  Task<void> ByChild(std::string to) override { return hand_.Touch(to); }
  Task<void> Later(std::string to) override {
    timer_ = context().StartTimer({.after = absl::Milliseconds(1)}, [this, to] {
      return context().Get<Relay>(to).Value().AsPromise().ignoreResult();
    });
    co_return;
  }
  Task<void> Fail() override { co_await ::troupe::Fail("told to fail"); }
  Task<uint64_t> Value() const override { co_return value_; }
  Task<uint64_t> AddLater(uint64_t ms) override {
    auto slept = context().Sleep(absl::Milliseconds(static_cast<int64_t>(ms)));
    co_await slept;
    co_return ++value_;
  }
  Task<void> PassWith(std::string to, std::string key, std::string value) override {
    auto added = context().Get<Relay>(to).WithMetadata(key, value).Add(1);
    co_await added;
  }
  Task<void> PassLater(std::string to) override {
    auto slept = context().Sleep(absl::Seconds(1));
    co_await slept;
    auto added = context().Get<Relay>(to).Add(1);
    co_await added;
  }
  void Save(RelayState::Builder out) const override { out.setValue(value_); }
  void Load(RelayState::Reader in) override { value_ = in.getValue(); }

  uint64_t value_ = 0;
  ActorTimer timer_;

 protected:
  Hand::Ref hand_;  // A derived class may start a child.
};

}  // namespace troupe
