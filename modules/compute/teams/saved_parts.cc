#include "troupe/compute/teams/saved_parts.h"

#include "absl/strings/str_cat.h"
#include "troupe/compute/node/compute_loop.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// How long a restarted rank waits for its checkpoint if no node has it. A node with a copy may come
// back: it may just have been unreachable, or it may restart with its files.
constexpr absl::Duration kWaitForLostPart = absl::Seconds(20);
constexpr absl::Duration kLookForLostPartEvery = absl::Milliseconds(250);

Task<Outcome<SharedBytes>> OutcomeOf(Task<SharedBytes> task) {
  auto outcome = co_await Settled(task);
  co_return kj::mv(outcome);
}

}  // namespace

SharedBytes FetchPart(BlockingThread& thread, Blobs blobs, const std::string& team_name,
                      const TeamState& team, uint32_t rank) {
  const RankPart& part = team.saved.at(rank);
  Host& host = thread.host();
  const absl::Time give_up_at = host.clock().Now() + kWaitForLostPart;
  for (bool first = true;; first = false) {
    auto got = thread.Wait(OutcomeOf(blobs.Get(part.blob)));
    if (got.ok()) return std::move(got.value());
    const auto data = absl::StrCat("its data of step ", part.step);
    if (!IsBlobLost(got.exception())) {
      kj::throwFatalException(
          Overloaded(absl::StrCat(data, " cannot be read: ", Words(got.exception()))));
    }
    if (host.clock().Now() >= give_up_at) {
      kj::throwFatalException(
          Failed(absl::StrCat(data, " is lost, because all nodes with a copy have died")));
    }
    if (first) {
      host.log().Warning("no node has the saved step of this rank; waits for one to come back",
                         {{"team", team_name}, {"rank", rank}, {"step", part.step}});
    }
    thread.Wait(host.timer().afterDelay(ToKj(kLookForLostPartEvery)));
  }
}

}  // namespace troupe
