#include "troupe/rpc/relay_handshake.h"

#include <algorithm>

#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr size_t kRelayTextBytesMax = 1024;  // Room for a sentence with two names and an address.

}  // namespace

Task<void> RelayHandshake::Begin(Host& host, Side side) {
  if (!host.network().encrypts()) co_return;
  auto encrypting = host.network().Encrypt(kj::mv(stream_), side);
  auto encrypted = co_await encrypting;
  stream_ = kj::mv(encrypted.stream);
}

Task<void> RelayHandshake::Say(std::string text) {
  const size_t size = std::min(text.size(), kRelayTextBytesMax);
  text.insert(0, 1, static_cast<char>(size >> 8));
  text.insert(0, 1, static_cast<char>(size));
  auto writing = stream_->write(text.data(), 2 + size);
  co_await writing;
}

Task<std::string> RelayHandshake::Hear() {
  kj::byte length[2];
  auto reading = stream_->read(length, sizeof length);
  co_await reading;
  const size_t size = length[0] | length[1] << 8;
  if (size > kRelayTextBytesMax) co_await Fail(Failed("the peer sent a text that is too long"));
  std::string text(size, '\0');
  if (size == 0) co_return text;
  reading = stream_->read(text.data(), size);
  co_await reading;
  co_return text;
}

}  // namespace troupe
