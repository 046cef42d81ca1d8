#include "troupe/membership/voting/fork_watch.h"

#include <utility>

#include "troupe/membership/cluster.codec.h"

namespace troupe {
namespace {

constexpr absl::Duration kStandingLimit = absl::Seconds(2);
constexpr absl::Duration kSkipLimit = absl::Minutes(1);

}  // namespace

ForkWatch::ForkWatch(Self& self, ControlLinks& links, MapStore& maps, RegisterShell& shell,
                     Announcer& announcer, std::function<bool()> has_majority)
    : self_(self),
      links_(links),
      maps_(maps),
      shell_(shell),
      announcer_(announcer),
      has_majority_(std::move(has_majority)),
      tasks_(self.log(), "comparing cluster maps failed") {}

MapStanding ForkWatch::Standing() const {
  if (maps_.map() == nullptr) return {};
  return {HistoryOf(*maps_.map()), has_majority_()};
}

void ForkWatch::Answer(wire::MapStanding::Reader in, wire::MapStanding::Builder out) {
  const MapStanding ours = Standing();
  Write(ours, out);
  const auto theirs = codec::Read<MapStanding>(in);
  if (!theirs.ok() || !GivesWay(*theirs, ours)) return;
  if (theirs->history.version < ours.history.version || std::exchange(skips_, true)) return;
  auto skipped = shell_.Execute(SkipVersions{theirs->history.version}, kSkipLimit);
  tasks_.add(skipped.then([this](absl::Status&&) { skips_ = false; }));
}

void ForkWatch::EverySecond() {
  if (!std::exchange(has_refused_map_, false) && has_majority_()) return;
  for (const std::string& node : links_.wanted()) Compare(node);
}

void ForkWatch::Compare(const std::string& node) {
  const SharedMap& map = maps_.map();
  if (map == nullptr || map->format_level < kLevelOfForks || !map->IsOnDisk()) return;
  if (links_.PeerOf(node) == nullptr || !asked_.insert(node).second) return;
  auto request = links_.To(node).standingRequest();
  Write(Standing(), request);
  auto take = [this, node](auto&& answer) {
    asked_.erase(node);
    const auto theirs = codec::Read<MapStanding>(answer);
    if (theirs.ok() && GivesWay(Standing(), *theirs)) announcer_.OnForked(node);
  };
  auto fail = [this, node](kj::Exception&&) { asked_.erase(node); };
  tasks_.add(links_.Call(node, request, kStandingLimit).then(kj::mv(take), kj::mv(fail)));
}

}  // namespace troupe
