// PuppetActor: a test actor that runs the functions of a test.
#pragma once

#include <functional>

#include "puppet.troupe.h"

namespace troupe {

// Must outlive the cluster.
struct PuppetStrings {
  using Code = std::function<void(ActorContext&)>;
  Code on_activate = [](ActorContext&) {};
  Code method = [](ActorContext&) {};  // Of act().
  int activations = 0;                 // Those that have succeeded.
};

class PuppetActor final : public Puppet::Actor {
 public:
  explicit PuppetActor(PuppetStrings& strings) : strings_(strings) {}

 private:
  Task<void> OnActivate() override {
    strings_.on_activate(context());
    ++strings_.activations;
    co_return;
  }
  Task<void> OnDeactivate() override { co_return; }
  Task<void> Act() override {
    ++calls_;
    strings_.method(context());
    co_return;
  }
  Task<uint64_t> Count() override { co_return ++calls_; }
  void Save(PuppetState::Builder out) const override { out.setCalls(calls_); }
  void Load(PuppetState::Reader in) override { calls_ = in.getCalls(); }

  PuppetStrings& strings_;
  uint64_t calls_ = 0;
};

}  // namespace troupe
