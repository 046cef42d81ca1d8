// BlobAccess: stores, reads and erases blobs by asking the nodes. Clients and nodes both use it.
// BlobPatience: decides when such an operation gives up.
//
// For one event loop. The object must outlive its tasks.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/node_extension.h"
#include "troupe/compute/blobs.h"
#include "troupe/compute/blobs/blob_links.h"
#include "troupe/compute/blobs/blob_store.h"
#include "troupe/rpc/status.h"

namespace troupe {

inline constexpr ErrorCode kBlobLost{256};  // See IsBlobLost().

// Returns the first half of the id, for errors and logs. They must not show the whole id, because
// the id is all that a client needs to erase the blob.
inline std::string ShownBlobId(Id128 id) { return id.ToString().substr(0, 16); }

struct BlobAccess {
  // `newest` refers to the owner's variable that always holds the newest cluster map. That variable
  // must not be null during an operation.
  BlobAccess(Host& loop, const SharedMap& newest) : host(loop), map(newest), links(loop, newest) {}
  explicit BlobAccess(Client& client)
      : host(ClientAccess(client).host()), map(ClientAccess(client).map()), links(client) {}

  Task<Blob> Put(SharedBytes bytes, PutOptions options);
  // A backup passes its `hold` (blob_protocol.h).
  Task<SharedBytes> Get(Blob blob, uint64_t offset, uint64_t size, uint64_t hold = 0);
  Task<void> Erase(Blob blob);
  // Stores a blob of a backup under its old id. May be retried. Returns false if a node remembers
  // that this cluster has erased the blob. `bytes` must have the size of the blob.
  Task<bool> Restore(BlobInfo info, SharedBytes bytes);

  Host& host;
  const SharedMap& map;
  BlobLinks links;
  Boot beside = 0;  // In the process of a rank: its node, for PutOptions::here.
  // The other members are set only in a node, which reaches its own store without a connection.
  BlobStore* store = nullptr;
  Boot boot = 0;
  // Called when a Put() has stored a replica on this node. `layout` is the result of BlobLayoutOf()
  // for the cluster map by which the writer chose the nodes.
  std::function<void(const BlobInfo&, uint64_t layout)> on_put;
};

Blobs BlobsBeside(Client& client, Boot node);

// The extension of a node (node_extension.h) through which its actors reach blobs.
class BlobsOfNode : public NodeExtension {
 public:
  // Returns Blobs for the actors of the worker with this Host. Called on that worker's thread.
  virtual Blobs BlobsFor(Host& worker) = 0;
};

// An operation asks the nodes in rounds. It gives up if the rounds achieve nothing for some time.
class BlobPatience {
 public:
  BlobPatience(Host& host, const Blob& blob) : host_(host), blob_(blob) {}

  void Note(const NodeEntry& node, const BlobVerdict& verdict);  // Remembers why a node failed.
  // Returns the reasons of all nodes, for an error message.
  std::string Reasons() const;
  // Returns the error of an operation that gives up: OVERLOADED with `failure` and the reasons, or
  // FAILED if a node has forbidden the operation.
  kj::Exception Error(const std::string& failure) const;
  // Call it after a round that has failed. Returns false if the operation should give up.
  bool Remains();
  kj::Promise<void> Pause();     // Waits before the next round, each time longer.
  void Renew() { rounds_ = 0; }  // The operation has made progress.

 private:
  Host& host_;
  const Blob blob_;
  std::string forbidden_;  // Why a node has forbidden the operation.
  std::map<std::string, std::string> reasons_;
  int rounds_ = 0;
  absl::Time end_;
};

}  // namespace troupe
