// ServerTls: TLS for a port at which only the server shows a certificate, as browsers expect.
//
// It speaks TLS 1.3, and 1.2 with ECDHE and AEAD, offers http/1.1 by ALPN, and resumes sessions by
// tickets. Handshakes are computed within the budget for unauthenticated peers (strangers.h).
//
// Thread-safe: all loops share one object, which must outlive its promises. Not for the simulator.
#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "kj/async-io.h"
#include "troupe/runtime/host.h"

namespace troupe {

class ServerTls {
 public:
  // Reads a certificate with its intermediates, and its key, in PEM format. Both may be in one
  // file. Blocks. Errors name the file: Unavailable if it cannot be read, else InvalidArgument.
  static absl::StatusOr<std::shared_ptr<ServerTls>> Open(std::string chain_file,
                                                         std::string key_file);
  virtual ~ServerTls() = default;

  // Uses the files again whenever they change, or logs why it cannot, and lets the node's status
  // know when the certificate expires. Run it on one loop. Never resolves.
  virtual kj::Promise<void> Follow(Host& host) = 0;

  // Encrypts an accepted connection. Call it on the loop that will serve the connection, which only
  // moves the bytes of the handshake. Rejects if that fails or takes 10 seconds. A peer that speaks
  // plain HTTP gets an answer with help first. The caller limits how many connections wait here.
  virtual kj::Promise<kj::Own<kj::AsyncIoStream>> Accept(Host& host,
                                                         kj::Own<kj::AsyncIoStream> stream) = 0;
};

}  // namespace troupe
