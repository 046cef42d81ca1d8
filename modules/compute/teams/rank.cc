// The functions of Rank check their arguments, and pass the work on to the parts of RankRun.
#include "troupe/compute/rank.h"

#include <numeric>

#include "absl/strings/str_cat.h"
#include "troupe/compute/team.h"
#include "troupe/compute/teams/rank_run.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

template <typename... Words>
[[noreturn]] void RefuseArgument(const char* function, const Words&... words) {
  throw RankError(absl::StrCat(function, "() ", words...));
}

// Throws if `rank` or `tag` is invalid. Returns false for the ranks -1 and size(), which are
// allowed but do not exist: a transfer with them does nothing.
bool CheckPeer(const char* function, const Rank& me, int rank, int tag) {
  if (rank < -1 || rank > me.size()) {
    RefuseArgument(function, "got rank ", rank, ", but the team has the ranks 0 to ",
                   me.size() - 1);
  }
  if (tag < 0) RefuseArgument(function, "got the tag ", tag, ", but tags must not be negative");
  return rank >= 0 && rank < me.size();
}

void CheckRoot(const char* function, const Rank& me, int root) {
  if (root >= 0 && root < me.size()) return;
  RefuseArgument(function, "got rank ", root, ", but the team has the ranks 0 to ", me.size() - 1);
}

// Returns the part of each rank in `all`, which is an Input or an Output.
template <typename Data>
auto PartsOfRanks(const char* function, const Rank& me, const Data& all, Rank::Counts counts) {
  const size_t ranks = me.size(), elements = all.bytes.size() / all.element_bytes;
  if (counts.empty() && elements % ranks != 0) {
    RefuseArgument(function, "cannot divide ", elements, " elements equally among ", ranks,
                   " ranks: pass a count for each rank");
  }
  if (!counts.empty() && counts.size() != ranks) {
    RefuseArgument(function, "needs a count for each of the ", ranks, " ranks, but got ",
                   counts.size());
  }
  std::vector<decltype(all.bytes)> parts(ranks);
  size_t end = 0;
  for (size_t rank = 0; rank < ranks; ++rank) {
    const size_t count = counts.empty() ? elements / ranks : counts[rank];
    const size_t bytes = std::min(count, elements + 1) * all.element_bytes;
    end += bytes;
    if (end <= all.bytes.size()) parts[rank] = all.bytes.first(end).last(bytes);
  }
  if (end != all.bytes.size()) {
    RefuseArgument(function, "got counts that add up to ",
                   std::accumulate(counts.begin(), counts.end(), size_t{0}), ", but the data has ",
                   elements, " elements");
  }
  return parts;
}

void CheckOwnPart(const char* function, const Rank& me, const auto& parts, size_t bytes) {
  const size_t part = parts[me.index()].size();
  if (part == bytes) return;
  RefuseArgument(function, "got ", bytes, " bytes for this rank's own part, but that part has ",
                 part);
}

// Waits for a transfer of `bytes` bytes.
void AwaitExactly(Messenger& messenger, const Transfer& transfer, size_t bytes) {
  messenger.Wait(transfer);
  const auto& [envelope, size] = transfer.arrival();
  if (size == bytes) return;
  messenger.Fail(absl::StrCat("it expects ", bytes, " bytes for a message with tag ", envelope.tag,
                              ", but ", messenger.NameOf(envelope.peer), " has sent ", size));
}

}  // namespace

Request::Request() = default;
Request::Request(RankRun& run, size_t bytes)
    : run_(&run), bytes_(bytes), transfer_(std::make_unique<Transfer>()) {}
Request::Request(Request&&) noexcept = default;
Request& Request::operator=(Request&&) noexcept = default;
Request::~Request() = default;

void Request::Wait() {
  if (transfer_ != nullptr) AwaitExactly(run_->messenger, *transfer_, bytes_);
}

bool Request::Test() {
  if (transfer_ != nullptr && !transfer_->done()) run_->messenger.Poll();
  if (transfer_ != nullptr && !transfer_->done()) return false;
  Wait();
  return true;
}

int Rank::index() const { return run_.messenger.index(); }
int Rank::size() const { return run_.messenger.size(); }
const std::string& Rank::team() const { return run_.welcome.team; }
const std::vector<std::string>& Rank::arguments() const { return run_.welcome.arguments; }
int Rank::restarts() const { return run_.host.restarts; }

void Rank::Send(int to, Input data, int tag) {
  CheckPeer("Send", *this, to, tag);
  Exchange(to, data, -1, {}, tag);
}

void Rank::Receive(int from, Output data, int tag) {
  CheckPeer("Receive", *this, from, tag);
  Exchange(-1, {}, from, data, tag);
}

size_t Rank::Probe(int from, int tag) {
  return CheckPeer("Probe", *this, from, tag) ? run_.messenger.Probe({from, tag}).size : 0;
}

void Rank::Exchange(int to, Input send, int from, Output receive, int tag) {
  const bool sends = CheckPeer("Exchange", *this, to, tag);
  const bool receives = CheckPeer("Exchange", *this, from, tag);
  const auto a = send.bytes;
  const auto b = std::as_bytes(receive.bytes);
  if (std::less()(a.data(), b.data() + b.size()) && std::less()(b.data(), a.data() + a.size())) {
    RefuseArgument("Exchange", "must not receive into the data that it sends");
  }
  Transfer sending, receiving;
  if (receives) run_.messenger.StartReceive(receiving, {from, tag}, receive.bytes);
  if (sends) run_.messenger.StartSend(sending, {to, tag}, send.bytes);
  if (receives) AwaitExactly(run_.messenger, receiving, receive.bytes.size());
  run_.messenger.Wait(sending);
}

Request Rank::StartSend(int to, Input data, int tag) {
  if (!CheckPeer("StartSend", *this, to, tag)) return {};
  Request request(run_, data.bytes.size());
  run_.messenger.StartSend(*request.transfer_, {to, tag}, data.bytes);
  return request;
}

Request Rank::StartReceive(int from, Output data, int tag) {
  if (!CheckPeer("StartReceive", *this, from, tag)) return {};
  Request request(run_, data.bytes.size());
  run_.messenger.StartReceive(*request.transfer_, {from, tag}, data.bytes);
  return request;
}

void Rank::Barrier() { run_.collective.Barrier().Run(); }

void Rank::Broadcast(Output data, int root) {
  CheckRoot("Broadcast", *this, root);
  run_.collective.Broadcast(data.bytes, root).Run();
}

void Rank::Scatter(Input all, Output mine, int root, Counts counts) {
  CheckRoot("Scatter", *this, root);
  std::vector<ConstBytes> parts;
  if (index() == root) {
    parts = PartsOfRanks("Scatter", *this, all, counts);
    CheckOwnPart("Scatter", *this, parts, mine.bytes.size());
  }
  run_.collective.Scatter(parts, mine.bytes, root).Run();
}

void Rank::Gather(Input mine, Output all, int root, Counts counts) {
  CheckRoot("Gather", *this, root);
  std::vector<MutableBytes> parts;
  if (index() == root) {
    parts = PartsOfRanks("Gather", *this, all, counts);
    CheckOwnPart("Gather", *this, parts, mine.bytes.size());
  }
  run_.collective.Gather(mine.bytes, parts, root).Run();
}

void Rank::AllGather(Input mine, Output all, Counts counts) {
  const auto parts = PartsOfRanks("AllGather", *this, all, counts);
  CheckOwnPart("AllGather", *this, parts, mine.bytes.size());
  run_.collective.AllGather(mine.bytes, parts).Run();
}

void Rank::AllToAll(Input send, Output receive, Counts send_counts, Counts receive_counts) {
  const auto sent = PartsOfRanks("AllToAll", *this, send, send_counts);
  const auto received = PartsOfRanks("AllToAll", *this, receive, receive_counts);
  CheckOwnPart("AllToAll", *this, received, sent[index()].size());
  run_.collective.AllToAll(sent, received).Run();
}

void Rank::ReduceBytes(Output data, const Reduction& reduction, int root) {
  CheckRoot("Reduce", *this, root);
  run_.collective.Reduce(data.bytes, data.bytes, reduction, root).Run();
}

void Rank::AllReduceBytes(Output data, const Reduction& reduction) {
  run_.collective.AllReduce(data.bytes, data.bytes, reduction).Run();
}

void Rank::ReduceScatterBytes(Input all, Output mine, const Reduction& reduction, Counts counts) {
  const auto parts = PartsOfRanks("ReduceScatter", *this, all, counts);
  CheckOwnPart("ReduceScatter", *this, parts, mine.bytes.size());
  run_.collective.ReduceScatter(parts, mine.bytes, reduction).Run();
}

void Rank::ScanBytes(Output data, const Reduction& reduction) {
  run_.collective.Scan(data.bytes, data.bytes, reduction).Run();
}

void Rank::SaveBytes(uint64_t step, std::initializer_list<Input> data) {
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
