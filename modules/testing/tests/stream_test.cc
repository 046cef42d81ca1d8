// Tests of streams on real sockets, from a troupe client and from an ordinary Cap'n Proto client.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <cstdio>

#include "capnp/rpc-twoparty.h"
#include "troupe/actors/gateway.capnp.h"
#include "troupe/testing/local_node.h"
#include "upload.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;
using testing::LocalNode;

class RealStreamTest : public ::testing::Test {
 protected:
  RealStreamTest() {
    node_.Host<UploadActor>([this] { return std::make_unique<UploadActor>(office_); });
  }
  ~RealStreamTest() noexcept override {}
  Upload::Ref File(const std::string& key) { return node_.Get<Upload>(key); }
  double Seconds(Task<void> task) {
    const absl::Time before = node_.machine().control().clock().Now();
    node_.Await(kj::mv(task));
    return absl::ToDoubleSeconds(node_.machine().control().clock().Now() - before);
  }

  UploadOffice office_;  // Declared first, so that it outlives the actors, which use it.
  LocalNode node_;
};

TEST_F(RealStreamTest, SeveralAtATimeAreFasterThanOneByOne) {
  constexpr uint64_t kRounds = 10, kChunks = 400;
  const std::string chunk(1024, 'x');
  auto one_by_one = [&](std::string name) -> Task<void> {
    const auto file = File(name);
    for (uint64_t i = 0; i < kChunks; ++i) co_await file.Write(i, chunk);
  };
  auto streamed = [&](std::string name) -> Task<void> {
    Upload::Writer out(File(name));
    for (uint64_t i = 0; i < kChunks; ++i) co_await out.Write(i, chunk);
    co_await out.Done();
  };
  node_.Await(File("any").Look());  // Starts the node.
  // The best of alternating rounds counts, because other processes can hold up any single one.
  double slow = INFINITY, fast = INFINITY;
  for (uint64_t round = 0; round < kRounds; ++round) {
    const std::string number = std::to_string(round);
    slow = std::min(slow, Seconds(one_by_one("one by one " + number)));
    fast = std::min(fast, Seconds(streamed("streamed " + number)));
    EXPECT_EQ(node_.Await(File("one by one " + number).Look()).chunks, kChunks);
    EXPECT_EQ(node_.Await(File("streamed " + number).Look()).chunks, kChunks);
  }
  std::printf("chunks of 1 KiB: one by one %.0f/s, streamed %.0f/s: %.1f times\n", kChunks / slow,
              kChunks / fast, slow / fast);
  EXPECT_GT(slow / fast, 1.2);
}

class GatewayStreamTest : public RealStreamTest {
 protected:
  ~GatewayStreamTest() noexcept override {}
  void Dial() {
    auto& network = node_.machine().control().network();
    stream_ = network.Dial(node_.node().address(), absl::Seconds(10)).wait(scope()).stream;
    client_ = kj::heap<capnp::TwoPartyClient>(*stream_);
  }
  Upload::Client FileOf(const std::string& key) {
    auto request = client_->bootstrap().castAs<gateway::Node>().actorRequest();
    request.setType(capnp::typeId<Upload>());
    request.setKey(kj::arrayPtr(reinterpret_cast<const kj::byte*>(key.data()), key.size()));
    return request.send().getActor().castAs<Upload>();
  }
  kj::Promise<void> Write(Upload::Client& file, uint64_t number) {
    auto request = file.writeRequest();
    request.setNumber(number);
    request.initChunk(1000);
    return request.send();
  }
  kj::WaitScope& scope() { return node_.machine().wait_scope(); }

  kj::Own<kj::AsyncIoStream> stream_;
  kj::Own<capnp::TwoPartyClient> client_;
};

TEST_F(GatewayStreamTest, AnOrdinaryClientStreams) {
  Dial();
  auto file = FileOf("file");
  for (uint64_t i = 0; i < 2000; ++i) Write(file, i).wait(scope());
  auto seen = file.lookRequest().send().wait(scope());
  EXPECT_EQ(seen.getChunks(), 2000u);
  EXPECT_EQ(seen.getRefused(), 0u);
}

TEST_F(GatewayStreamTest, AnOrdinaryClientIsToldOfAnErrorByALaterWrite) {
  office_.refuses = 3;
  Dial();
  auto file = FileOf("file");
  std::string error;
  // An ordinary Cap'n Proto client has its own window, which is as large as a socket's buffer. So
  // it may send many writes before it gets the error.
  for (uint64_t i = 0; i < 100000 && error.empty(); ++i) {
    Write(file, i).catch_([&](kj::Exception&& e) { error = Words(e); }).wait(scope());
  }
  EXPECT_THAT(error, HasSubstr("the disk is full"));
}

TEST_F(GatewayStreamTest, AnOrdinaryClientThatIsMadeOfARefWaitsForEach) {
  Upload::Client file = File("file");
  Write(file, 0).wait(scope());
  EXPECT_EQ(node_.Await(File("file").Look()).chunks, 1u);
}

}  // namespace
}  // namespace troupe
