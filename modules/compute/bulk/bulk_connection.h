// Bulk connections: carry raw bytes between a node and another node or a client.
//
// Bytes go from the sender's memory into the receiver's, and never wait behind calls. A bulk
// connection goes to the node's usual port. The dialer sends the preamble (rpc/wire.capnp) and a
// BulkAddress. If the processes have certificates, all that follows is encrypted. The address is
// not encrypted, because it tells the node which thread gets the connection, and only that thread
// can set up the encryption. The service defines what follows. All numbers are little-endian.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <string>

#include "kj/async-io.h"
#include "troupe/rpc/route.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/task.h"

namespace troupe {

static_assert(std::endian::native == std::endian::little,
              "bulk connections send structs as they are");

struct BulkAddress {
  enum class Service : uint32_t { kBlobs = 1 };
  Id128 cluster;  // A node of another cluster closes the connection.
  Service service = Service::kBlobs;
  std::array<uint32_t, 9> spare = {};
};
static_assert(sizeof(BulkAddress) == 56);

struct BulkConnection {
  kj::Own<kj::AsyncIoStream> stream;
  kj::AsyncIoStream* socket = nullptr;  // The unencrypted stream below `stream`.
  // False if the peer has the certificate of a client. True if the cluster uses no certificates.
  bool peer_may_be_node = true;
  std::string certificate = "";  // The common name in the peer's certificate, if it has one.
};

// An accepted connection on its way to the thread that serves it.
struct BulkArrival {
  BulkAddress to;
  kj::Own<DetachedStream> stream;
  std::string peer;  // The dialer's host:port.
};

// Connects to a node. Rejects with DISCONNECTED if that fails or takes over 5 s.
// With certificates, the promise also waits without a limit until the peer's thread has taken the
// connection over.
Task<BulkConnection> DialBulk(Host& host, Route route, BulkAddress to);
// Reads the address of an accepted connection whose preamble was read. Rejects after 5 s.
kj::Promise<BulkArrival> ReadBulkAddress(Host& host, kj::Own<kj::AsyncIoStream> stream,
                                         std::string peer);
// Takes the connection over on the event loop of `host`. With certificates, the promise waits
// without a limit for the dialer.
kj::Promise<BulkConnection> AcceptBulk(Host& host, BulkArrival arrival);

// Returns true if the peer's machine has not acknowledged sent bytes for about 3 s, for example
// because a firewall has forgotten the connection. Returns false if the peer only does not read.
bool IsStalled(Host& host, kj::AsyncIoStream& socket);

}  // namespace troupe
