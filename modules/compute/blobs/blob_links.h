// BlobLinks: the connections on which one event loop asks the nodes about blobs.
//
// Keeps connections for later requests, and limits their number. Ends a request when its node is
// gone or silent. For one event loop. Must outlive its tasks.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>

#include "troupe/compute/blobs/blob_wire.h"
#include "troupe/compute/blobs/turnstile.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

class Client;

class BlobLinks {
 public:
  // Sends one request, and reads its answer. May be called again if a connection breaks.
  using Talk = std::function<Task<BlobVerdict>(BlobWire&)>;

  // `map` refers to the owner's variable that always holds the newest cluster map. That variable
  // must not be null when Ask() is called.
  BlobLinks(Host& host, const SharedMap& map) : host_(host), map_(map) {}
  // Reaches each node by the same route as `client` does.
  explicit BlobLinks(Client& client);

  // Waits until a connection is free, and calls `talk` with it. If the node does not answer, the
  // result is kLater, and its text says why. `node` must live until the task is done.
  Task<BlobVerdict> Ask(const NodeEntry& node, Talk talk) { return Run(node, std::move(talk)); }
  // Sends a request whose whole answer is one BlobReply.
  Task<BlobVerdict> Ask(const NodeEntry& node, BlobRequest request);
  // Moves the nodes that have lately failed to answer to the end.
  void PreferAnswering(std::vector<const NodeEntry*>& nodes) const;

 private:
  struct Peer {
    // At most 8 connections to one node are in use at a time. More would be no faster. With fewer,
    // small blobs would wait behind large ones.
    Turnstile connections{8};
    absl::Time failed_at = absl::InfinitePast();
    uint64_t silences = 0;  // How many requests have found the node silent.
  };
  struct Idle {
    Boot boot;
    absl::Time since;
    std::unique_ptr<BlobWire> wire;
  };

  Task<BlobVerdict> Run(const NodeEntry& node, Talk talk);
  Task<BlobVerdict> DialAndTalk(const NodeEntry& node, BlobWire& wire, const Talk& talk);
  Task<BlobVerdict> Watch(Boot boot, BlobWire& wire);
  std::shared_ptr<Peer> PeerOf(Boot boot);
  std::unique_ptr<BlobWire> TakeWire(Boot boot);

  Host& host_;
  const SharedMap& map_;
  Client* client_ = nullptr;  // Null in a node.
  Turnstile requests_{128};   // To all nodes together.
  std::map<Boot, std::shared_ptr<Peer>> peers_;
  std::deque<Idle> idle_;  // The oldest comes first.
};

}  // namespace troupe
