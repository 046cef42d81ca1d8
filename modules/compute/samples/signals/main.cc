// troupe-signals: volunteers search noise for weak signals. Some of them vanish, and some lie.
//
//   troupe run -n 1 troupe-signals --picture signals.svg
//
// The search prints the command that starts the volunteers. See modules/compute/docs/bags.md.
#include <iostream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "crowd.h"
#include "sample.h"
#include "sky.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/compute/bag.h"
#include "troupe/compute/program.h"
#include "troupe/compute/shared_dirs.h"

namespace troupe::samples {
namespace {

std::vector<Peak> SearchByVolunteers(Rank& me, const Bag& bag) {
  me.Wait(bag.Open({.function = "search",
                    .workers = BagOptions::Workers::kVolunteers,
                    .votes = 2,
                    .volunteer_silence = absl::Seconds(2)}));
  std::vector<uint32_t> chunks;
  for (uint32_t chunk = 0; chunk < kChunks; ++chunk) chunks.push_back(chunk);
  me.Wait(bag.Add(0, chunks));
  std::cout << "waiting for: troupe-signals --crowd --join "
            << absl::StrJoin(AddressesOfNodes(*ClientAccess(me.client()).map()), ",") << std::endl;

  std::vector<Peak> peaks(kChunks);
  for (uint64_t cursor = 0; cursor < kChunks;) {
    for (const TaskEnd& end : me.Wait(bag.Next(cursor))) {
      if (end.failed) throw std::runtime_error(Describe(end));
      peaks[end.number] = FromBytes<Peak>(end.result);
      if (++cursor % 250 == 0) std::cout << cursor << " chunks are confirmed" << std::endl;
    }
  }
  return peaks;
}

// Compares the peaks with those of a search on this thread, and with the tones in the data.
void CheckPeaks(const std::vector<Peak>& peaks) {
  for (uint32_t chunk = 0; chunk < kChunks; ++chunk) {
    const Peak peak = peaks[chunk];
    if (peak != SearchChunk(chunk))
      throw std::runtime_error(absl::StrCat("wrong peak in chunk ", chunk));
    const auto planted = PlantedFrequency(chunk);
    if (peak.is_signal() ? planted != peak.frequency : planted.has_value()) {
      throw std::runtime_error(
          absl::StrCat("the search has missed or invented a signal in chunk ", chunk));
    }
  }
}

Plot PlotPeaks(const std::vector<Peak>& peaks) {
  Series noise{.name = "noise", .style = Series::Style::kDots};
  Series found{.name = "signal", .style = Series::Style::kDots};
  for (uint32_t chunk = 0; chunk < kChunks; ++chunk) {
    Series& series = peaks[chunk].is_signal() ? found : noise;
    series.points.push_back({static_cast<double>(chunk), peaks[chunk].power_tenths / 10.0});
  }
  return {"The strongest frequency of each chunk", {"chunk"}, {"power"}, {noise, found}};
}

void SearchSignals(Rank& me) {
  Sample sample(me.index(), me.arguments(), SharedPath);
  const Bag bag(me.client(), "signals");
  const std::vector<Peak> peaks = SearchByVolunteers(me, bag);
  CheckPeaks(peaks);
  sample.Draw(PlotPeaks(peaks));
  me.SetResult(absl::StrCat(std::ranges::count_if(peaks, &Peak::is_signal), " signals in ", kChunks,
                            " chunks, as planted and as one thread finds; set aside: ",
                            absl::StrJoin(me.Wait(bag.Status()).set_aside, " ")));
}

}  // namespace
}  // namespace troupe::samples

int main(int argc, char** argv) {
  using namespace troupe::samples;
  if (argc > 1 && std::string_view(argv[1]) == "--crowd") return RunCrowd(argc, argv);
  troupe::Program program;
  return program.Team("signals", SearchSignals).Tasks("search", SearchChunk).Run(argc, argv);
}
