// Fuzzes the frames that a peer sends after its hello. The target splits the stream into frames,
// and decodes the header of each frame.
// The first byte of an input is the size of the portions in which the other bytes arrive; 0 means
// all at once.
#include <algorithm>
#include <optional>
#include <vector>

#include "fuzz.h"
#include "troupe/actors/calls/argument_hash.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/call_wire.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/replication.capnp.h"
#include "troupe/actors/replication/rounds.h"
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

// Reads all parts of the frame, and takes it for the answer to a frame with some batches.
void ReadReplicaFrame(std::string_view bytes) {
  const ReplicaFrame frame(bytes);
  frame.TakeMessages([](const ReplicaMessage&, size_t) {});
  frame.TakeBatches(1,
                    [](const Batch& batch) { return Updates::Check(batch.updates).has_value(); });
  Rounds rounds(frame.head().target, [](auto&&...) {});
  constexpr ShardId kBatches = 4;
  for (ShardId shard = 0; shard < kBatches; ++shard)
    rounds.Add({.shard = shard, .durable = shard % 2}, "");
  rounds.Flush();
  int kept[kBatches] = {};
  for (int repeats = 0; repeats < 2; ++repeats) {
    rounds.OnAnswer(frame, [&kept](const Receipt& receipt) {
      fuzz::Require(!receipt.kept || ++kept[receipt.shard] == 1, "a batch is acknowledged once");
    });
  }
}

// Decodes the header of each frame. Throws if a header is malformed.
class HeaderReader final : public FrameSink {
 public:
  void OnFrame(Frame& frame) override {
    ++frames;
    switch (frame.kind()) {
      case wire::KIND_HELLO: {
        const auto hello = Decode(frame.header<wire::Hello>());
        Judge(Introduction(), hello);
        break;
      }
      case wire::KIND_CALL: {
        const auto header = CallReader(frame.flat_header()).ReadHeader();
        ArgumentHash(header.interface_id, header.method_id, Payload::Copy(frame.payload()));
        CheckMessage(frame.payload());
        break;
      }
      case wire::KIND_ANSWER: {
        const CallOutcome outcome = ReadAnswer(frame).outcome;
        if (const auto* results = outcome.results()) CheckMessage(results->words());
        break;
      }
      case wire::KIND_REPLICA:
        ReadReplicaFrame(frame.flat_header());
        break;
      default:
        frame.header<wire::Refusal>().getDetail();
    }
  }
  size_t frames = 0;
};

}  // namespace
}  // namespace troupe

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace troupe;
  if (size == 0) return 0;
  static auto* world = new SimWorld(1);
  static Host& host = world->AddMachine("a").control();
  HeaderReader reader;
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
