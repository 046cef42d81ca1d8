#include "troupe/storm/pace.h"

#include <iterator>

#include "troupe/runtime/random.h"

namespace troupe::sim {
namespace {

// The factor by which computing is slower than on an idle machine. With 1, the event loop has a
// processor core of its own. With 30, it shares the core with many other programs.
constexpr double kSlowness[] = {1, 3, 10, 30};
constexpr size_t kWindows[] = {16 << 10, 64 << 10, 256 << 10};

}  // namespace

void DrawPace(uint64_t seed, WorkChoice choice, SimOptions& world) {
  auto random = Random(seed).Fork("pace");
  const bool takes_time = random.Chance(0.5);
  const double slowness = kSlowness[random.Below(std::size(kSlowness))];
  const size_t window = kWindows[random.Below(std::size(kWindows))];
  if (choice == WorkChoice::kTakesNoTime || (choice == WorkChoice::kBySeed && !takes_time)) return;
  world.work = SimWork::Typical(slowness);
  world.stream_window = window;
}

}  // namespace troupe::sim
