// Fuzzes the frames that a peer sends after its hello. The target splits the stream into frames,
// and decodes the header of each frame. Load reports also go to the LoadBalance of a busy worker.
// The first byte of an input is the size of the portions in which the other bytes arrive; 0 means
// all at once.
#include <algorithm>
#include <optional>
#include <vector>

#include "fuzz.h"
#include "three_nodes.h"
#include "troupe/actors/calls/argument_hash.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/load/load_codec.h"
#include "troupe/actors/replication/replica_codec.h"
#include "troupe/rpc/link.h"
#include "troupe/rpc/status.h"
#include "troupe/sim/sim_world.h"

namespace troupe {
namespace {

// A stream that gives its reader `bytes` in portions, and ignores everything that is written to the
// stream.
class FixedStream final : public kj::AsyncIoStream {
 public:
  FixedStream(kj::ArrayPtr<const kj::byte> bytes, size_t portion)
      : bytes_(bytes), portion_(portion) {}

  kj::Promise<size_t> tryRead(void* buffer, size_t, size_t max) override {
    const size_t n = std::min({max, portion_, bytes_.size()});
    std::copy_n(bytes_.begin(), n, static_cast<kj::byte*>(buffer));
    bytes_ = bytes_.slice(n, bytes_.size());
    return n;
  }
  kj::Promise<void> write(const void*, size_t) override { return kj::READY_NOW; }
  kj::Promise<void> write(kj::ArrayPtr<const kj::ArrayPtr<const kj::byte>>) override {
    return kj::READY_NOW;
  }
  kj::Promise<void> whenWriteDisconnected() override { return kj::NEVER_DONE; }
  void shutdownWrite() override {}

 private:
  kj::ArrayPtr<const kj::byte> bytes_;
  size_t portion_;
};

// A worker that is so busy that it has asked the two other nodes for their loads.
class BusyWorker {
 public:
  BusyWorker() {
    // A worker asks other nodes for their loads after kBusyPeriods busy measurements. We need one
    // more, because the balancer uses the first measurement only to discover the other nodes.
    for (int i = 0; i <= LoadBalance::kBusyPeriods; ++i) Measure();
  }

  // The messages come from the two other nodes in turn.
  void OnMessage(const LoadMessage& message) {
    const CopyId from = (self_ + messages_ % 2) % 3 + 1;
    Check(balance_.OnMessage(now_, map_, from, message));
    if (++messages_ % kMessagesPerPeriod == 0) Measure();
  }

 private:
  static constexpr size_t kMessagesPerPeriod = 8;

  void Measure() {
    now_ += kLoadPeriod;
    const std::vector spent(map_.shards.size(), kLoadPeriod * 0.4);
    Check(balance_.OnMeasured(now_, map_, {kLoadPeriod, spent}));
  }
  void Check(const LoadEffects& effects) const {
    for (const auto& move : effects.moves_for_count) CheckMove(move.shard, move.to);
    if (const auto& move = effects.move_for_load) CheckMove(move->shard, move->to);
  }
  void CheckMove(ShardId shard, CopyId to) const {
    const bool own = shard < map_.shards.size() && map_.shards[shard].primary == self_;
    fuzz::Require(own && to != self_ && map_.IsUp(to), "a worker moves its own shards to others");
  }

  const ClusterState map_ = fuzz::ThreeNodes(fuzz::kLoadShards);
  const CopyId self_ = map_.shards[0].primary;
  LoadBalance balance_{self_, /*worker=*/0, /*workers=*/1};
  absl::Time now_ = absl::FromUnixSeconds(1000);
  size_t messages_ = 0;
};

// Decodes the header of each frame. Throws if a header is malformed.
class HeaderReader final : public FrameSink {
 public:
  explicit HeaderReader(Clock& clock) : clock_(clock) {}

  void OnFrame(kj::Own<Frame> frame) override {
    ++frames;
    switch (frame->kind()) {
      case wire::KIND_HELLO: {
        const auto hello = Decode(frame->header<wire::Hello>());
        Judge(Introduction(), hello, kProtocolVersion);
        break;
      }
      case wire::KIND_CALL: {
        const auto header = DecodeCall(frame->header<wire::CallFrame>());
        ArgumentHash(header.interface_id, header.method_id, Payload::Copy(frame->payload()));
        CheckMessage(frame->payload());
        break;
      }
      case wire::KIND_ANSWER: {
        auto answer = frame->header<wire::AnswerFrame>();
        if (answer.isFailure()) DecodeFailure(answer.getFailure());
        if (answer.isResults()) CheckMessage(frame->payload());
        break;
      }
      case wire::KIND_REPLICA:
        for (auto message : frame->header<wire::ReplicaFrame>().getMessages()) {
          DecodeReplicaMessage(message, clock_.Now()).IgnoreError();
        }
        break;
      case wire::KIND_LOAD:
        if (!worker_) worker_.emplace();
        if (const auto load = DecodeLoad(frame->header<wire::LoadFrame>())) {
          worker_->OnMessage(*load);
        }
        break;
      default:
        frame->header<wire::Refusal>().getDetail();
    }
  }
  size_t frames = 0;

 private:
  Clock& clock_;
  std::optional<BusyWorker> worker_;
};

}  // namespace
}  // namespace troupe

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace troupe;
  if (size == 0) return 0;
  static auto* world = new SimWorld(1);
  static Host& host = world->AddMachine("a").control();
  HeaderReader reader(host.clock());
  FrameStream stream(
      kj::heap<FixedStream>(kj::arrayPtr(data + 1, size - 1), data[0] == 0 ? size : data[0]),
      host.clock(), ReadWhen::kAlways);
  bool ended = false;
  auto running = stream.Run(reader)
                     .then([&ended] { ended = true; }, [&ended](kj::Exception&&) { ended = true; })
                     .eagerlyEvaluate(nullptr);
  fuzz::Require(world->RunUntil([&ended] { return ended; }, absl::Seconds(1)),
                "a stream that has ended is seen to end");
  return 0;
}
