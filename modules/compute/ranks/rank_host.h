// RankHost: all that a rank needs from its node.
//
// A rank that is a process has a ProcessHost, and one that is a thread, as in the simulator, has a
// ThreadHost. The folder ranks/ uses neither KJ nor libuv, because MPI programs link it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "troupe/compute/rank_data.h"

namespace troupe {

using MutableBytes = std::span<std::byte>;
using ConstBytes = std::span<const std::byte>;

// What a rank tells its node, each with a text.
enum class RankReport : uint32_t {
  kFinished,         // The text is the result.
  kWarning,          // For the log.
  kInterrupted,      // An error that may be temporary. The team starts again.
  kFailed,           // An error that ends the team.
  kUsesCheckpoints,  // The program has asked for its saved step, so it expects restarts.
  kUsesOutput,       // It has asked for the output directory.
  kHasNotice,        // It knows that it will be stopped, and so may end early.
  kRehearses,        // It waits to be started again. The text is for RankPlace::rehearsed.
};

// The place of a rank in one epoch.
struct RankPlace {
  std::string NameOf(int one) const { return absl::StrCat("rank ", one, " on node ", nodes[one]); }
  int size() const { return static_cast<int>(nodes.size()); }

  int rank = 0;
  int restarts = 0;
  std::vector<std::string> nodes = {"here"};  // For each rank, the name of its node.
  std::optional<uint64_t> restored_step = {};
  absl::Duration wait_limit = absl::InfiniteDuration();
  bool rehearses = false;      // True until the rehearsal (TeamOptions::rehearse) has passed.
  std::string rehearsed = "";  // If not empty: the sums that the next step must have again.
};

class RankHost : public RankPlace {
 public:
  virtual ~RankHost() = default;

  virtual void Report(RankReport report, const std::string& text) = 0;
  // Joins the pieces (pieces.h), and lets the node store them as this rank's part of a step.
  virtual void StorePart(uint64_t step, std::span<const ConstBytes> pieces) = 0;
  // Waits for this rank's part of `restored_step`, and passes it to `use`.
  virtual void LoadPart(const std::function<void(ConstBytes)>& use) = 0;
  // Waits until all ranks have saved this step. Returns false if that takes longer than `limit`.
  virtual bool AwaitSaved(uint64_t step, absl::Duration limit) = 0;
};

}  // namespace troupe
