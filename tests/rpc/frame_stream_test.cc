// Tests of how much memory a peer can make a FrameStream take, and of its transit times.
#include "troupe/rpc/frame_stream.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <numeric>

#include "link_fixture.h"

namespace troupe {
namespace {

// Delivers `numbers` in small parts, and expects that no buffer is far larger than what has come.
class Trickle final : public kj::AsyncIoStream {
 public:
  explicit Trickle(const std::vector<uint32_t>& numbers)
      : bytes_(kj::arrayPtr(numbers.data(), numbers.size()).asBytes()) {}

  kj::Promise<size_t> tryRead(void* buffer, size_t, size_t most) override {
    EXPECT_LT(most, done_ + 3 * PeerBuffers::kUncountedBytes);
    const size_t part = std::min({most, bytes_.size() - done_, size_t{50'000}});
    std::memcpy(buffer, bytes_.begin() + done_, part);
    done_ += part;
    return part;
  }
  kj::Promise<void> write(const void*, size_t) override { return kj::READY_NOW; }
  kj::Promise<void> write(kj::ArrayPtr<const kj::ArrayPtr<const kj::byte>>) override {
    return kj::READY_NOW;
  }
  kj::Promise<void> whenWriteDisconnected() override { return kj::NEVER_DONE; }
  void shutdownWrite() override {}

 private:
  kj::ArrayPtr<const kj::byte> bytes_;
  size_t done_ = 0;
};

TEST(FrameStream, AStaleTimeMakesNoLaterFrameSeemLate) {
  struct StaleClock final : Clock {
    absl::Time Now() const override { return now; }
    absl::Time Recent() const override { return now - age; }
    absl::Time WallNow() const override { return now; }
    absl::Time now;
    absl::Duration age;
  } clock;
  std::vector<uint32_t> sent;
  for (const uint32_t ms : {0, 100, 200}) sent.insert(sent.end(), {1, 0, kFirstNews, ms, 0, 0});
  kj::EventLoop loop;
  kj::WaitScope scope(loop);
  FrameStream stream(kj::heap<Trickle>(sent), clock, ReadWhen::kAlways);
  for (const int age_ms : {3, 9, 0}) {
    clock.age = absl::Milliseconds(age_ms);
    EXPECT_EQ(stream.ReadOne(kFrameBytesMax).wait(scope)->transit(), absl::ZeroDuration());
    clock.now += absl::Milliseconds(100);
  }
}

TEST(FrameStream, ASharedPayloadOutlivesLaterReadsAndTheStream) {
  // One read takes 1,250 of these frames exactly, so that the buffer could then be used again.
  constexpr uint32_t kFrames = 5000;
  std::vector<uint32_t> sent;
  for (uint32_t i = 0; i < kFrames; ++i)
    sent.insert(sent.end(), {1, 2, kFirstNews, 0, 0, 0, i, 0, 0, 0});
  struct Sink final : FrameSink {
    void OnFrame(Frame& frame) override { payloads.push_back(frame.SharePayload()); }
    std::vector<Payload> payloads;
  } sink;
  SimWorld world(1);
  Host& host = world.AddMachine("node").control();
  {
    FrameStream stream(kj::heap<Trickle>(sent), host.clock(), ReadWhen::kAlways);
    auto reading = stream.Run(sink).eagerlyEvaluate(nullptr);
    ASSERT_TRUE(world.RunUntil([&] { return sink.payloads.size() == kFrames; }, absl::Seconds(1)));
  }
  for (uint32_t i = 0; i < kFrames; ++i)
    ASSERT_EQ(std::memcmp(sink.payloads[i].words().begin(), &i, sizeof i), 0) << i;
}

TEST(FrameStream, TakesMemoryOnlyForWhatAClientHasSent) {
  constexpr uint32_t kWords = 100'000;
  std::vector<uint32_t> sent = {1, kWords, kFirstNews, 0, 0, 0};  // A prefix, and an empty header.
  const size_t payload = sent.size();
  sent.resize(payload + 2 * kWords);
  std::iota(sent.begin() + payload, sent.end(), 0);

  SimWorld world(1);
  Host& host = world.AddMachine("node").control();
  PeerBuffers::Room room;
  PeerBuffers buffers(host.timer(), room);
  FrameStream stream(kj::heap<Trickle>(sent), host.clock(), ReadWhen::kAlways);
  stream.CountIn(buffers);
  kj::Own<Frame> frame;
  auto reading = stream.ReadOne(kFrameBytesMax)
                     .then([&](kj::Own<Frame> read) { frame = kj::mv(read); })
                     .eagerlyEvaluate(nullptr);
  ASSERT_TRUE(world.RunUntil([&] { return frame.get() != nullptr; }, absl::Seconds(1)));
  ASSERT_EQ(frame->payload().size(), kWords);
  EXPECT_EQ(std::memcmp(frame->payload().begin(), &sent[payload], kWords * sizeof(capnp::word)), 0);
}

}  // namespace
}  // namespace troupe
