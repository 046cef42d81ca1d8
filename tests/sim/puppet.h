// PuppetActor: a test actor that runs the functions of a test.
#pragma once

#include <functional>

#include "puppet.troupe.h"
#include "troupe/actors/module_context.h"

namespace troupe {

// Must outlive the cluster.
struct PuppetStrings {
  using Code = std::function<void(ActorContext&)>;
  using Work = std::function<Task<void>(ActorContext&)>;
  Code on_activate = [](ActorContext&) {};
  Code method = [](ActorContext&) {};  // Of act().
  Work task = nullptr;                 // If set, act() awaits it after `method`.
  Work read = [](ActorContext&) -> Task<void> { co_return; };
  Work on_deactivate = [](ActorContext&) -> Task<void> { co_return; };
  Work other = [](ActorContext&) -> Task<void> { co_return; };
  int activations = 0;  // Those that have succeeded.
};

class PuppetActor : public Puppet::Actor {
 public:
  explicit PuppetActor(PuppetStrings& strings) : strings_(strings) {}

 private:
  Task<void> OnActivate() override {
    strings_.on_activate(context());
    ++strings_.activations;
    co_return;
  }
  Task<void> OnDeactivate() override { return strings_.on_deactivate(context()); }
  Task<void> Act() override {
    ++calls_;
    strings_.method(context());
    if (strings_.task) co_await strings_.task(context());
  }
  Task<uint64_t> Count() override { co_return ++calls_; }
  Task<void> Other() override { return strings_.other(context()); }
  Task<void> Take(Puppet::Ref) override { co_return; }
  Task<void> Read() const override { return strings_.read(ModuleContext::Of(context())); }
  void Save(PuppetState::Builder out) const override { out.setCalls(calls_); }
  void Load(PuppetState::Reader in) override { calls_ = in.getCalls(); }

  PuppetStrings& strings_;
  uint64_t calls_ = 0;
};

}  // namespace troupe
