#include "troupe/rpc/send_buffer.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace troupe {
namespace {

class RecordingOutput final : public kj::AsyncOutputStream {
 public:
  kj::Promise<void> write(const void* data, size_t size) override {
    bytes.append(static_cast<const char*>(data), size);
    sources.push_back(data);
    return kj::READY_NOW;
  }
  kj::Promise<void> write(kj::ArrayPtr<const kj::ArrayPtr<const kj::byte>> pieces) override {
    for (const auto piece : pieces) (void)write(piece.begin(), piece.size());
    return kj::READY_NOW;
  }
  kj::Promise<void> whenWriteDisconnected() override { return kj::NEVER_DONE; }

  std::string bytes;
  std::vector<const void*> sources;
};

TEST(SendBuffer, WritesAllInOrderAndLargePayloadsFromWhereTheyAre) {
  kj::EventLoop loop;
  kj::WaitScope scope(loop);
  const std::string large(SendBuffer::kSharedFromBytes, 'L'), small(8, 's');
  const Payload shared = Payload::Own(CopyWords(large));
  SendBuffer buffer;
  for (int round = 0; round < 2; ++round) {
    buffer.Append(shared);
    buffer.Append("ab", 2);
    buffer.Append(Payload::Own(CopyWords(small)));
    buffer.Append(shared);
    buffer.Append(shared);
    buffer.Append("c", 1);
    RecordingOutput out;
    buffer.WriteTo(out).wait(scope);
    EXPECT_TRUE(out.bytes == large + "ab" + small + large + large + "c");
    EXPECT_EQ(buffer.size(), out.bytes.size());
    ASSERT_EQ(out.sources.size(), 5u);
    EXPECT_EQ(out.sources[0], shared.words().begin());
    buffer.Clear();
  }
}

}  // namespace
}  // namespace troupe
