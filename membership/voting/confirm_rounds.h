// ConfirmRounds: asks a quorum of the voters which cluster map is the newest. Callers that ask at
// the same time share one round of messages (docs/protocol.md P4.2).
//
// Threads: use it only on the control loop. A round that began before a call does not show that the
// map is still the newest at the time of the call. So all calls that come during a round wait for
// the next round, and share it.
#pragma once

#include "kj/async.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/voting/register_shell.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class ConfirmRounds {
 public:
  ConfirmRounds(Self& self, MapStore& maps, RegisterShell& shell);
  KJ_DISALLOW_COPY(ConfirmRounds);

  // Resolves to a map that a quorum has confirmed after this call. Rejects if no quorum answers in
  // time.
  kj::Promise<SharedMap> Confirm();

 private:
  kj::Promise<SharedMap> Run();

  MapStore& maps_;
  RegisterShell& shell_;
  bool running_ = false;
  kj::Maybe<kj::ForkedPromise<SharedMap>> next_;  // The next round, if a caller waits for it.
  kj::Own<kj::PromiseFulfiller<void>> start_next_;
  Tasks tasks_;
};

}  // namespace troupe
