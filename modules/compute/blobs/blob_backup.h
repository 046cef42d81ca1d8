// BlobBackup: lists and reads the durable blobs of a cluster, for `troupe backup`.
//
// Nobody knows which blobs the state of an actor names. So a backup takes all durable blobs that
// exist at some moment between Hold() and List(), and copies the actors between these two calls.
// The nodes keep the bytes of blobs that are erased meanwhile (blob_protocol.h).
// BlobAccess::Restore() puts a blob into another cluster.
//
// For the client's event loop, which must run at least once a minute to renew the hold. The object
// must outlive its tasks. Only operators may use it.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "troupe/actors/client.h"
#include "troupe/compute/blobs/blob_access.h"

namespace troupe {

class BlobBackup {
 public:
  // `client` must have received a cluster map, and outlives this object.
  explicit BlobBackup(Client& client);
  ~BlobBackup() noexcept {}

  // Call it first, and once. Resolves when all running nodes that can have durable blobs hold them.
  // If there are no such nodes, no function of this class sends anything.
  Task<void> Hold();
  // Returns the names of the nodes that can have durable blobs, but were down at Hold(). List()
  // lacks the blobs of which only these nodes have replicas.
  std::vector<std::string> NodesDown() const;
  // Returns the blobs, sorted by id. Rejects if the list could lack any others, because a node has
  // ended, started or lost its hold since Hold().
  Task<std::vector<BlobInfo>> List();
  // Reads a range of a listed blob. The error names the blob.
  Task<SharedBytes> Read(Blob blob, uint64_t offset, uint64_t size);
  // Ends the hold. Never rejects: a hold also ends by itself, kBlobHoldTime after this object.
  Task<void> Release();

 private:
  Task<std::vector<BlobVerdict>> AskAll(BlobRequest::Kind kind);
  Task<void> RenewForEver();
  Task<uint64_t> ListNode(const NodeEntry& node, std::map<Id128, BlobInfo>& found);

  BlobAccess access_;
  const uint64_t hold_;
  SharedMap held_map_;                  // The map at Hold().
  std::vector<const NodeEntry*> held_;  // Points into `held_map_`.
  Tasks renewing_;
};

}  // namespace troupe
