// The functions of Rank check their arguments, and pass the work on to the parts of RankRun.
#include "troupe/compute/rank.h"

#include "absl/strings/str_cat.h"
#include "troupe/compute/team.h"
#include "troupe/compute/teams/rank_run.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {

int Rank::index() const { return run_.messenger.index(); }
int Rank::size() const { return run_.messenger.size(); }
const std::string& Rank::team() const { return run_.welcome.team; }
const std::vector<std::string>& Rank::arguments() const { return run_.welcome.arguments; }
int Rank::restarts() const { return run_.host.restarts; }

void Rank::SaveBytes(uint64_t step, std::initializer_list<Input> data) {
  if (run_.checkpoints.has_named_files) {
    throw RankError(
        "Save() does not save the files that MPIX_Protect_file() names: use MPIX_Save()");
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
