// ClockKeeper: reads the clocks of other nodes, lets ClockAgreement decide on the cluster's time,
// and sets the ClusterClock of the control loop (docs/protocol.md P9).
//
// The record "clock" of the data directory has the last time that this node trusted, so that the
// next process notices a jump across the restart. Threads: use it only on the control loop.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "kj/async.h"
#include "troupe/membership/links/control_links.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/service/clock_agreement.h"
#include "troupe/membership/service/operator_call.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

// The record "clock". control.capnp explains the fields.
struct StoredClock {
  int64_t trusted = 0;
  bool held = false;
};

class ClockKeeper {
 public:
  ClockKeeper(Self& self, ControlLinks& links, MapStore& maps, Membership::Watcher& watcher);
  KJ_DISALLOW_COPY(ClockKeeper);

  void Load();  // Reads the record. Call it before anything else.
  void OnNewMap();
  void OnDialedUp() { Ask(Whom::kUnheard); }
  void EverySecond();
  void Answer(wire::control::ClockAnswer::Builder out) const;

  // Resolves once this node knows the cluster's time. Only the newest promise is kept.
  kj::Promise<void> AwaitTime();
  // Carries out `troupe confirm-clock`.
  kj::Promise<OperatorReply> Confirm();
  std::string Trouble() const { return agreement_.Trouble(); }

 private:
  enum class Whom : uint8_t { kUnheard, kAll };
  bool compares() const { return self_.options.clock_patience > absl::ZeroDuration(); }
  absl::Duration OwnClock() const { return self_.host.clock().WallNow() - self_.Now(); }
  void Ask(Whom whom);
  void Decide();
  void Publish();
  void LogTrouble();
  kj::Promise<absl::Status> Store();

  Self& self_;
  ControlLinks& links_;
  MapStore& maps_;
  Membership::Watcher& watcher_;
  ClockAgreement agreement_;
  std::set<std::string> asked_;  // The nodes whose answers are under way.
  absl::Time ask_at_ = absl::InfinitePast();
  absl::Duration own_when_asked_;
  kj::Own<kj::PromiseFulfiller<void>> awaiting_;  // Null unless somebody waits for the time.
  absl::Time stored_time_ = absl::InfinitePast();
  bool stored_held_ = false;
  bool storing_ = false;
  absl::Time store_not_before_ = absl::InfinitePast();
  std::string logged_;  // The trouble that was last logged.
  absl::Time log_not_before_ = absl::InfinitePast();
  Tasks tasks_;
};

}  // namespace troupe
