#include "troupe/actors/replication/rounds.h"

#include <utility>

#include "troupe/actors/state/replica_mutations.h"

namespace troupe {
namespace {

// Only a disk that hangs leaves this many batches unwritten. Further ones are not remembered, and
// the replicas acknowledge them when they answer their heartbeats.
constexpr size_t kUnwrittenMax = 1 << 17;

}  // namespace

Rounds::Rounds(ReplicaId target, FrameWriter::Send send)
    : target_(target),
      frame_([this, send = std::move(send)](FrameHead& head, std::string_view body) {
        head.target = target_;
        if (head.batch_bytes > 0 || head.number != 0) head.number = next_number_++;
        send(head, body);
      }) {}

void Rounds::Add(const BatchHead& head, std::string_view updates) {
  frame_.Add(head, updates);
  const bool kept = head.durable == 0 || Mutated(kAcknowledgedUnwritten);
  untaken_.push_back({next_number_, {head.shard, kept, false, head.epoch, head.seq, head.request}});
}

void Rounds::Flush() {
  if (frame_.bytes() > 0) frame_.Flush();
}

uint64_t Rounds::Ask() {
  const uint64_t number = next_number_;
  frame_.Flush({.number = number});
  return number;
}

void Rounds::OnAnswer(const ReplicaFrame& answer, absl::FunctionRef<void(const Receipt&)> take) {
  const FrameHead& head = answer.head();
  if (head.target != target_ || head.taken >= next_number_) return;
  auto sent = untaken_.begin();
  // An earlier frame without an answer counts as lost, because its exceptions are unknown.
  while (sent != untaken_.end() && sent->frame < head.taken) ++sent;
  std::string_view exceptions = answer.exceptions();
  uint32_t exception = 0;
  bool excepts = TakeFlat(exceptions, exception) && !Mutated(kExceptionLost);
  for (uint32_t index = 0; sent != untaken_.end() && sent->frame == head.taken; ++sent, ++index) {
    if (excepts && exception == index) {
      excepts = TakeFlat(exceptions, exception);
      continue;
    }
    if (!sent->receipt.kept && unwritten_.size() < kUnwrittenMax) unwritten_.push_back(*sent);
    sent->receipt.no_room = head.no_room != 0;
    take(sent->receipt);
  }
  untaken_.erase(untaken_.begin(), sent);

  for (sent = unwritten_.begin(); sent != unwritten_.end() && sent->frame <= head.written; ++sent) {
    sent->receipt.kept = true;
    sent->receipt.no_room = head.no_room != 0;
    take(sent->receipt);
  }
  unwritten_.erase(unwritten_.begin(), sent);
}

void Rounds::Disconnect() {
  frame_.Clear();
  untaken_.clear();
  unwritten_.clear();
}

}  // namespace troupe
