#include "troupe/workflows/run/held_calls.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/workflows/started.h"

namespace troupe::workflows {
namespace {

// The calls of one actor. All must fit into its mailbox when their workflow ends.
constexpr size_t kHeldCallsMax = 1000;

}  // namespace

kj::Exception StillRunning(const std::string& actor, const std::string& id) {
  return Overloaded(absl::StrCat("workflow \"", absl::Utf8SafeCEscape(id), "\" of ", actor,
                                 " is still running; call again to wait longer"),
                    kWorkflowRunning);
}

void HeldCalls::Hold(const std::string& id, kj::Own<InboundCall> call) {
  if (by_id_.size() >= kHeldCallsMax) return call->Finish(StillRunning(actor_.Name(), id));
  call->Keep();
  // The answer needs some of the time, or the caller would only learn that its deadline has passed.
  const absl::Duration left = std::min(call->deadline() - actor_.self.Now(), kDeadlineMax);
  const absl::Duration wait = std::max(left - std::min(left / 10, absl::Seconds(1)), {});
  const auto entry = by_id_.emplace(id, Held{kj::mv(call)});
  entry->second.timer = Continuation(
      actor_.self.host.timer().afterDelay(ToKj(wait)), [this, entry](kj::Maybe<kj::Exception>&&) {
        const auto late = by_id_.extract(entry);
        actor_.self.turns.KeepLooking();  // The activation may be free to end now.
        late.mapped().call->Finish(StillRunning(actor_.Name(), late.key()));
      });
}

void HeldCalls::Release(const std::string& id) {
  while (auto held = by_id_.extract(id)) {
    actor_.mailbox.Put(kj::mv(held.mapped().call));
    actor_.self.turns.KeepLooking();
  }
}

void HeldCalls::ReleaseAll() {
  while (!by_id_.empty()) Release(std::string(by_id_.begin()->first));
}

}  // namespace troupe::workflows
