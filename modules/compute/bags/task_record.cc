#include "troupe/compute/bags/task_record.h"

#include <openssl/sha.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/compute/blobs/blob_sums.h"

namespace troupe {
namespace {

using RunKind = RunOutcome::Kind;

// A task must crash at least this often before it fails, because a single crash may have another
// cause, such as a lack of memory.
constexpr int kTaskCrashesMax = 2;
// With voting, a task needs `votes` runs with equal results. It gets at most this many extra runs
// to reach that. Then it fails, because its function most likely returns different bytes each time.
constexpr int kSpareVotes = 12;

std::string DigestOfResult(const std::string& result) {
  std::string digest(SHA256_DIGEST_LENGTH, '\0');
  SHA256(reinterpret_cast<const unsigned char*>(result.data()), result.size(),
         reinterpret_cast<unsigned char*>(digest.data()));
  return digest;
}

int CountRuns(const TaskRecord& record, RunKind kind) {
  return static_cast<int>(std::ranges::count(record.runs, kind, &PastRun::kind));
}

std::vector<std::string> VotersFor(const TaskRecord& record, const std::string& digest) {
  std::vector<std::string> voters;
  for (const PastRun& run : record.runs) {
    if (run.kind == RunKind::kResult && run.digest == digest) voters.push_back(run.worker.name);
  }
  return voters;
}

TaskEnd FailedEnd(const TaskRecord& record, std::string error) {
  TaskEnd end;
  end.failed = true;
  end.error = std::move(error);
  end.tries = static_cast<int>(record.runs.size());
  for (const PastRun& run : record.runs) {
    if (!std::ranges::count(end.workers, run.worker.name)) end.workers.push_back(run.worker.name);
  }
  return end;
}

// Returns true if the task can get no further votes (runs whose results are compared). Each worker
// votes only once, so a bag that uses only nodes can run out of workers.
bool VotesAreUsedUp(const TaskRecord& record, const BagOptions& options, TriedBy tried) {
  if (options.votes == 1) return false;
  const auto cast = std::ssize(record.runs) - CountRuns(record, RunKind::kUnable);
  if (cast >= options.votes + kSpareVotes) return true;
  return options.workers == BagOptions::Workers::kNodes && tried != TriedBy::kNotAll &&
         cast >= options.votes;
}

}  // namespace

uint64_t SumOfTaskInput(std::string_view input, SameInput same) {
  if (same == SameInput::kBlob && input.size() == sizeof(Blob)) {
    input = input.substr(offsetof(Blob, size), offsetof(Blob, home) - offsetof(Blob, size));
  }
  return HashBlobBytes(std::as_bytes(std::span(input))) | 1;
}

std::optional<TaskEnd> AddRun(TaskRecord& record, const WorkerId& worker, RunOutcome outcome,
                              const BagOptions& options) {
  std::erase_if(record.runs, [&worker](const PastRun& run) {
    return run.kind == RunKind::kUnable && run.worker == worker;
  });
  record.runs.push_back({worker, outcome.kind, ""});
  if (outcome.kind == RunKind::kResult) {
    if (options.votes > 1) record.runs.back().digest = DigestOfResult(outcome.bytes);
    TaskEnd end;
    end.workers = VotersFor(record, record.runs.back().digest);
    end.result = std::move(outcome.bytes);
    if (std::ssize(end.workers) >= options.votes) return end;
  } else {
    record.error = outcome.bytes.substr(0, kTaskErrorBytesMax);
  }
  // Fail the task if it has thrown or crashed often enough. The limit is never below `votes`, the
  // number of workers that must agree on a result. Otherwise one lying worker could fail all tasks.
  if (CountRuns(record, RunKind::kThrew) >= std::max(options.tries, options.votes) ||
      CountRuns(record, RunKind::kCrashed) >= std::max(kTaskCrashesMax, options.votes)) {
    return FailedEnd(record, record.error);
  }
  return std::nullopt;
}

std::optional<TaskEnd> EndIfHopeless(const TaskRecord& record, const BagOptions& options,
                                     TriedBy tried) {
  if (tried == TriedBy::kAllUnable) return FailedEnd(record, record.error);
  if (!VotesAreUsedUp(record, options, tried)) return std::nullopt;
  return FailedEnd(record,
                   absl::StrCat("no ", options.votes, " workers returned the same result",
                                record.error.empty() ? "" : "; the last error: ", record.error));
}

size_t RunsNeeded(const TaskRecord& record, const BagOptions& options) {
  size_t best = 0;
  for (const PastRun& run : record.runs) {
    if (run.kind == RunKind::kResult) best = std::max(best, VotersFor(record, run.digest).size());
  }
  return static_cast<size_t>(options.votes) - best;
}

}  // namespace troupe
