// The functions of Rank check their arguments, and pass the work on to the parts of RankRun.
#include "troupe/compute/rank.h"

#include "absl/strings/str_cat.h"
#include "troupe/compute/output/file_sums.h"
#include "troupe/compute/team.h"
#include "troupe/compute/teams/rank_run.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {

int Rank::index() const { return run_.host.rank; }
int Rank::size() const { return run_.host.size(); }
const std::string& Rank::team() const { return run_.welcome.team; }
const std::vector<std::string>& Rank::arguments() const { return run_.welcome.arguments; }
int Rank::restarts() const { return run_.host.restarts; }

void Rank::SaveBytes(uint64_t step, std::initializer_list<Input> data) {
  if (run_.checkpoints.uses_output || run_.welcome.has_entered) {
    throw RankError("Save() does not save the output directory: use MPIX_Save()");
  }
  if (run_.checkpoints.RehearsesAt(step)) {
    std::vector<Checkpoints::Fingerprint> pieces;
    for (const Input& piece : data) {
      pieces.push_back(
          {absl::StrCat("argument ", pieces.size() + 2, " of Save()"), SumOfBytes(piece.bytes)});
    }
    run_.checkpoints.GoBack(step, run_.checkpoints.Rehearse(step, std::move(pieces)));
  }
  run_.checkpoints.Save(step, data);
}
std::optional<uint64_t> Rank::RestoreBytes(std::initializer_list<RestoreTarget> data) {
  return run_.checkpoints.Restore(data);
}
void Rank::SetResult(std::string text) {
  if (text.size() > kRankResultBytesMax) {
    throw RankError(absl::StrCat("the result of a rank may have ", kRankResultBytesMax,
                                 " bytes, but this one has ", text.size(),
                                 ": write larger results to a file or a blob"));
  }
  run_.result = std::move(text);
}
Client& Rank::client() { return run_.client(); }
Blobs Rank::blobs() { return run_.blobs(); }
void Rank::Sleep(absl::Duration time) { Wait(thread().host().timer().afterDelay(ToKj(time))); }
BlockingThread& Rank::thread() { return run_.thread; }

}  // namespace troupe
