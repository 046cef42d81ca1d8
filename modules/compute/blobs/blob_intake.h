// BlobIntake: limits the connections of a node's blob server, and the memory for the pieces of
// blobs that arrive on them. One address gets only a share of both.
//
// Used only on the node's compute thread. A Seat stands for one admitted connection. The BlobIntake
// must outlive each Seat, and a Seat must outlive the pieces that were received with it.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "troupe/compute/blobs/blob_sums.h"
#include "troupe/compute/blobs/blob_wire.h"
#include "troupe/compute/blobs/turnstile.h"

namespace troupe {

class BlobIntake {
  struct Share {
    Share(size_t quarters, size_t pieces_max);  // How many quarters of the node's limits it gets.
    const size_t connections_max;
    size_t connections = 0;
    Turnstile of_nodes,
        of_clients;  // A node passes clients on, who must not hold up its own pieces.
  };
  using Shares = std::map<std::string, Share>;  // The keys are results of CountedPart().

 public:
  // Counts one connection as long as the object exists.
  class Seat {
   public:
    Seat(BlobIntake& intake, Shares::iterator share);
    ~Seat();
    KJ_DISALLOW_COPY(Seat);

   private:
    friend class BlobIntake;
    BlobIntake& intake_;
    const Shares::iterator share_;
  };
  // A received piece of a blob. `passes` reserve its share of the memory limits, so keep them until
  // the piece is written.
  struct Arrived {
    BlobPiece piece;
    std::pair<Turnstile::Pass, Turnstile::Pass> passes;
  };

  // `memory_bytes` is how much memory the process may use, or 0 if it has no limit.
  explicit BlobIntake(kj::Timer& timer, uint64_t memory_bytes = 0);

  // Returns null if the node, or the address of `peer` (host:port), has too many connections.
  std::unique_ptr<Seat> Admit(const std::string& peer);
  // Waits for free memory, and reads a piece into it. Each piece of a blob waits again, so a large
  // blob does not keep others out. Rejects if the sender is slow while other senders wait.
  Task<Arrived> Receive(Seat& seat, BlobWire& wire, uint64_t offset, uint64_t size);

 private:
  Task<void> WatchSender(BlobWire& wire, Turnstile& of_address, Turnstile& of_all);

  kj::Timer& timer_;
  const size_t pieces_max_;
  size_t connections_ = 0;
  Shares shares_;
  // Nodes and clients have separate limits, so that pieces from nodes never wait behind pieces from
  // clients.
  Turnstile pieces_of_nodes_{pieces_max_};
  Turnstile pieces_of_clients_{pieces_max_};
};

}  // namespace troupe
