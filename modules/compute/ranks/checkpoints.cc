#include "troupe/compute/ranks/checkpoints.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/compute/ranks/pieces.h"

namespace troupe {

void Checkpoints::Save(uint64_t step, std::span<const Input> data) {
  std::vector<ConstBytes> pieces;
  for (const Input& piece : data) pieces.push_back(piece.bytes);
  if (RepeatsRestored(step, pieces)) return;
  if (step <= last_step_) {
    throw RankError(absl::StrCat(
        "the numbers of saved steps must rise, but Save() got step ", step, " after step ",
        *last_step_,
        ": save the number of the next step, and begin with the one that Restore() returns"));
  }
  if (messenger_.open_transfers() > 0) {
    throw RankError(absl::StrCat("a request is not complete at Save() of step ", step,
                                 ": wait for all requests first"));
  }
  const std::string awaited = absl::StrCat("all ranks to save step ", last_step_.value_or(0));
  const absl::Time warn_at = host_.Now() + absl::Seconds(10);
  const auto saved = [this] { return host_.SavedStep() == last_step_; };
  messenger_.WaitUntil([&] { return saved() || host_.Now() > warn_at; }, awaited.c_str());
  if (!saved()) host_.Report(RankReport::kWarning, "it still waits for " + awaited);
  messenger_.WaitUntil(saved, awaited.c_str());
  last_step_ = step;
  host_.StorePart(step, messenger_.balance(), pieces);
}

// A loop that saves at its top does that after each restart. Other data would mean that the program
// has computed a step twice.
bool Checkpoints::RepeatsRestored(uint64_t step, std::span<const ConstBytes> pieces) {
  if (step != last_step_ || step != host_.restored_step) return false;
  bool same = false;
  host_.LoadPart([&](ConstBytes part) {
    same = std::ranges::equal(SplitPieces(part), pieces, std::ranges::equal);
  });
  return same;
}

std::optional<uint64_t> Checkpoints::Restore(std::span<const RestoreTarget> data) {
  if (last_step_ != host_.restored_step) {
    throw RankError("Restore() was called after Save(): call it at the start of the function");
  }
  host_.Report(RankReport::kUsesCheckpoints, "");
  if (!last_step_) return std::nullopt;
  host_.LoadPart([&](ConstBytes part) {
    const std::vector<ConstBytes> pieces = SplitPieces(part);
    if (pieces.size() != data.size()) {
      throw RankError(absl::StrCat("Restore() has ", data.size(),
                                   " arguments for data, but Save() had ", pieces.size()));
    }
    for (size_t i = 0; i < pieces.size(); ++i) {
      const MutableBytes memory = data[i].fit(pieces[i].size());
      if (memory.size() != pieces[i].size()) {
        throw RankError(absl::StrCat("argument ", i + 1, " of Restore() has ", memory.size(),
                                     " bytes, but Save() had ", pieces[i].size()));
      }
      std::ranges::copy(pieces[i], memory.data());
    }
  });
  return last_step_;
}

}  // namespace troupe
