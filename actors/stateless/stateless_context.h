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
#include "troupe/actors/calls/fetch_key.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/web_client.h"

namespace troupe {

class StatelessContext : public ActorContext {
 protected:
  explicit StatelessContext(Host& host, NodeExtension* extension = nullptr)
      : host_(host), extension_(extension) {}
  // Returns a FAILED error, which names the function that was called and says why the object cannot
  // use it.
  virtual kj::Exception Refusal(std::string_view asked) const = 0;
  [[noreturn]] void Refuse(std::string_view asked) const {
    kj::throwFatalException(Refusal(asked));
  }

  CallMetadata Metadata() const override { return {}; }
  std::string KeyBeside(std::string_view) const override { Refuse("KeyBeside()"); }
  Task<void> Sleep(absl::Duration duration) override {
    return host_.timer().afterDelay(ToKj(duration));
  }
  kj::Promise<void> RunElsewhere(kj::Function<void()> work) override {
    return host_.Offload(UserCode::Current().Carry(kj::mv(work)));
  }
  // Returns the key for the next request to `url`, if a second run would get the same key.
  virtual std::optional<Id128> TakeFetchId(const std::string& /*url*/) { return std::nullopt; }
  Task<WebAnswer> Fetch(WebRequest request) override {
    AddFetchKey(request, [&] { return TakeFetchId(request.url); });
    return host_.web().Send(std::move(request));
  }
  Task<void> Persisted() override { Refuse("Persisted()"); }
  bool Interrupted() const override { return false; }
  void RequestResume() override { Refuse("RequestResume()"); }
  void CancelResume() override { Refuse("CancelResume()"); }
  void SetReminder(std::string_view, const ReminderOptions&) override { Refuse("SetReminder()"); }
  bool CancelReminder(std::string_view) override { Refuse("CancelReminder()"); }
  void Watch(const AnyRef&) override { Refuse("Watch()"); }
  bool Unwatch(const AnyRef&) override { Refuse("Unwatch()"); }
  void WatchNode(std::string_view) override { Refuse("WatchNode()"); }
  bool UnwatchNode(std::string_view) override { Refuse("UnwatchNode()"); }
  void Erase() override { Refuse("Erase()"); }
  std::string OpenFacet(const std::vector<std::string>&) override { Refuse("Narrow()"); }
  bool Revoke(const AnyRef&) override { Refuse("Revoke()"); }
  absl::Time WallNow() const override { return host_.clock().WallNow(); }
  const Log& log() const override { return host_.log(); }
  NodeParts node() override { return {host_, extension_}; }
  kj::Own<CallOrigin> ToldOrigin() override { Refuse("Tell()"); }
  kj::Own<TransactionScope> BeginTransaction() override { Refuse("Transact()"); }
  ActorPages& Pages(PageUse) override { Refuse("a function of a StateMap"); }

 private:
  Host& host_;
  NodeExtension* const extension_;
};

}  // namespace troupe
