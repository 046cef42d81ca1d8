#include "troupe/compute/ranks/checkpoints.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/compute/ranks/pieces.h"

namespace troupe {
namespace {

constexpr absl::Duration kQuietWaitForStep = absl::Seconds(10);
constexpr size_t kRehearsedPiecesMax = 100;  // The team's actor keeps the sums of all ranks.

}  // namespace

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
  AwaitLastStep();
  last_step_ = step;
  host_.StorePart(step, pieces);
}

std::optional<uint64_t> Checkpoints::AwaitLastStep() {
  const absl::Duration quiet = std::min(kQuietWaitForStep, host_.wait_limit);
  if (!last_step_ || host_.AwaitSaved(*last_step_, quiet)) return last_step_;
  const std::string awaited = absl::StrCat("all ranks to save step ", *last_step_);
  host_.Report(RankReport::kWarning, "it still waits for " + awaited);
  if (host_.AwaitSaved(*last_step_, host_.wait_limit - quiet)) return last_step_;
  throw RankError(absl::StrCat("it has waited ", absl::FormatDuration(host_.wait_limit),
                               " (wait_limit) for ", awaited));
}

std::string Checkpoints::Rehearse(uint64_t step, std::vector<Fingerprint> pieces) const {
  for (; pieces.size() > kRehearsedPiecesMax; pieces.pop_back()) {
    Fingerprint& rest = pieces[kRehearsedPiecesMax - 1];
    rest.sum = rest.sum * 31 + pieces.back().sum;
    if (pieces.size() == kRehearsedPiecesMax + 1) rest.name += ", or a later one,";
  }
  std::vector<uint64_t> sums = {step};
  for (const Fingerprint& piece : pieces) sums.push_back(piece.sum);
  std::string text(reinterpret_cast<const char*>(sums.data()), sums.size() * sizeof(uint64_t));
  if (host_.rehearsed.empty()) return text;
  std::vector<uint64_t> first(std::max(sums.size(), host_.rehearsed.size() / sizeof(uint64_t)));
  host_.rehearsed.copy(reinterpret_cast<char*>(first.data()), first.size() * sizeof(uint64_t));
  if (first[0] != step) {
    throw RankError(absl::StrCat("the rehearsal has failed: the program has saved step ", first[0],
                                 ", but step ", step,
                                 " in the replay; for --rehearse, it must not save by the clock"));
  }
  for (size_t i = 0; i < pieces.size(); ++i) {
    if (first[i + 1] == pieces[i].sum) continue;
    throw RankError(absl::StrCat("the rehearsal has failed: at step ", step, ", ", pieces[i].name,
                                 " differs after a restart from step ", *last_step_,
                                 kAdviceAfterRehearsal));
  }
  return text;
}

void Checkpoints::GoBack(uint64_t step, const std::string& sums) {
  AwaitLastStep();
  host_.Report(RankReport::kRehearses, sums);
  host_.AwaitSaved(step, host_.wait_limit);
  throw RankError("all ranks must save the same steps, but others have not reached the rehearsal");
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
