// Encrypted streams on real sockets: large writes arrive whole, and need few system calls.
#include <gtest/gtest.h>
#include <stdlib.h>

#include <filesystem>
#include <string>

#include "node_output.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe {
namespace {

class CountingSocket final : public kj::AsyncIoStream {
 public:
  explicit CountingSocket(kj::Own<kj::AsyncIoStream> socket) : socket_(kj::mv(socket)) {}

  kj::Promise<size_t> tryRead(void* buffer, size_t min_bytes, size_t max_bytes) override {
    ++calls;
    last_buffer_bytes = max_bytes;
    return socket_->tryRead(buffer, min_bytes, max_bytes);
  }
  kj::Promise<void> write(const void* buffer, size_t size) override {
    ++calls;
    return socket_->write(buffer, size);
  }
  kj::Promise<void> write(kj::ArrayPtr<const kj::ArrayPtr<const kj::byte>> pieces) override {
    ++calls;
    return socket_->write(pieces);
  }
  kj::Promise<void> whenWriteDisconnected() override { return kj::NEVER_DONE; }
  void shutdownWrite() override { socket_->shutdownWrite(); }
  kj::Maybe<int> getFd() const override { return socket_->getFd(); }

  int calls = 0;
  size_t last_buffer_bytes = 0;

 private:
  kj::Own<kj::AsyncIoStream> socket_;
};

class EncryptedStreamTest : public ::testing::Test {
 protected:
  EncryptedStreamTest() {
    char pattern[] = "/tmp/troupe-encrypted-test-XXXXXX";
    const std::string certs = mkdtemp(pattern);
    OutputOf(std::string(TROUPE_COMMAND) + " certs " + certs);
    machine_ =
        UvMachine::Create({.node = "n", .certificates = ReadCertificates(certs + "/node").value()})
            .value();
    std::filesystem::remove_all(certs);
    auto& network = machine_->control().network();
    auto listener = network.Listen("127.0.0.1:0").value();
    auto dialed =
        kj::heap<CountingSocket>(network.Dial(listener->address(), kLimit).wait(scope()).stream);
    auto accepted = kj::heap<CountingSocket>(listener->Accept().wait(scope()).stream);
    writer_socket_ = dialed;
    reader_socket_ = accepted;
    auto reader = network.Encrypt(kj::mv(accepted), Side::kAccepted).eagerlyEvaluate(nullptr);
    writer_ = network.Encrypt(kj::mv(dialed), Side::kDialed).wait(scope()).stream;
    reader_ = reader.wait(scope()).stream;
  }
  ~EncryptedStreamTest() noexcept override {}

  kj::WaitScope& scope() { return machine_->wait_scope(); }

  // Writes `size` bytes twice, whole and in pieces, and returns true if they arrive.
  bool ArrivesTwice(size_t size) {
    std::string sent(size, 0), received(2 * size, 0);
    for (size_t i = 0; i < size; ++i) sent[i] = static_cast<char>(i % 251);
    auto read = reader_->read(received.data(), received.size()).eagerlyEvaluate(nullptr);
    writer_->write(sent.data(), size).wait(scope());
    const auto bytes = kj::arrayPtr(sent.data(), size).asBytes();
    const kj::ArrayPtr<const kj::byte> pieces[] = {bytes.slice(0, 8), bytes.slice(8, size)};
    writer_->write(kj::arrayPtr(pieces, 2)).wait(scope());
    read.wait(scope());
    return received == sent + sent;
  }

  kj::Own<UvMachine> machine_;
  kj::Own<kj::AsyncIoStream> writer_, reader_;
  CountingSocket* writer_socket_ = nullptr;
  CountingSocket* reader_socket_ = nullptr;
};

TEST_F(EncryptedStreamTest, NoByteIsHeldBack) {
  for (size_t kib : {1, 8, 16, 24, 64, 112, 120, 128, 240, 8192}) {
    for (size_t less : {0, 1, 22, 100}) EXPECT_TRUE(ArrivesTwice(kib * 1024 - less)) << kib;
  }
}

TEST_F(EncryptedStreamTest, ASystemCallMovesMoreThanOneRecord) {
  constexpr int kRecords = 128;
  ASSERT_TRUE(ArrivesTwice(kRecords / 2 * 16384));
  EXPECT_LT(writer_socket_->calls, kRecords);
  EXPECT_LT(reader_socket_->calls, kRecords);
}

TEST_F(EncryptedStreamTest, AnIdleReaderHasNoLargeBuffer) {
  ASSERT_TRUE(ArrivesTwice(1 << 20));
  char byte = 0;
  auto read = reader_->read(&byte, 1);
  EXPECT_FALSE(read.poll(scope()));
  EXPECT_LE(reader_socket_->last_buffer_bytes, 8192u);
}

TEST_F(EncryptedStreamTest, AWriterWaitsForItsReaderAndLearnsOfItsEnd) {
  const std::string bytes(64 << 10, 'x');
  kj::Promise<void> written = kj::READY_NOW;
  for (int writes = 0; written.poll(scope()); ++writes) {
    ASSERT_LT(writes, 2000) << "more than the kernel's buffers hold";
    written.wait(scope());
    written = writer_->write(bytes.data(), bytes.size());
  }
  reader_ = nullptr;
  EXPECT_THROW(written.wait(scope()), kj::Exception);
}

}  // namespace
}  // namespace troupe
