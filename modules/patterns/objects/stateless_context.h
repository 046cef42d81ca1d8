// StatelessContext: the ActorContext of objects without stored state, which are the objects of a
// pool and children. Such objects can wait, run work on another thread and read the clock.
// Functions that need stored state throw an error.
//
// Used on one event loop only. `host` must outlive the StatelessContext.
#pragma once

#include <optional>
#include <string_view>

#include "kj/exception.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/module_context.h"
#include "troupe/actors/provided.h"
#include "troupe/runtime/cluster_clock.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {

class StatelessContext : public ModuleContext {
 protected:
  StatelessContext(Host& host, std::shared_ptr<const Provided> provided,
                   const NodeExtensions* extensions = nullptr)
      : provided_(std::move(provided)), host_(host), extensions_(extensions) {}
  // Returns a FAILED error, which names the function that was called and says why the object cannot
  // use it.
  virtual kj::Exception Refusal(std::string_view asked) const = 0;
  [[noreturn]] void Refuse(std::string_view asked) const { Throw(Refusal(asked)); }

  std::string KeyBeside(std::string_view) const override { Refuse("KeyBeside()"); }
  Task<void> Sleep(absl::Duration duration) const override {
    return host_.timer().afterDelay(ToKj(duration));
  }
  kj::Promise<void> RunElsewhere(kj::Function<void()> work, std::shared_ptr<std::string>) override {
    return host_.Offload(UserCode::Current().Carry(kj::mv(work)));
  }
  std::optional<Id128> TakeEffectId(const std::string&) override { return std::nullopt; }
  Effect BeginEffect(std::string_view) override { return {}; }
  kj::Promise<Payload> Request(const OutsideRequest&, SendRequest send) override {
    return send({.is_known = false}).attach(kj::mv(send));
  }
  void Erase() override { Refuse("Erase()"); }
  absl::Time Now() const override { return ClusterClock::Of(host_).Now(); }
  uint64_t Random() const override { return host_.RandomId().lo; }
  const Log& log() const override { return host_.log(); }
  void* FindProvided(ProvidedType type) const override { return provided_->Find(type); }
  NodeParts node() override { return {host_, extensions_}; }
  kj::Own<CallOrigin> OneWayOrigin() override { Refuse("Tell()"); }
  kj::Own<CallScope> BeginScope(std::string_view called) override { Refuse(called); }
  ActorAccess& Access(std::string_view called) override { Refuse(called); }

  const std::shared_ptr<const Provided> provided_;

 private:
  Host& host_;
  const NodeExtensions* const extensions_;
};

}  // namespace troupe
