// Preview: the module compute may change its API in a later release.
//
// Blobs: stores immutable bytes in the cluster, and reads them from anywhere.
//
//   troupe::Blobs blobs(client);          // In an actor: troupe::Blobs blobs(context());
//   troupe::Blob photo = co_await blobs.Put(std::move(bytes));
//   troupe::SharedBytes pixels = co_await blobs.Get(photo);
//
// The bytes travel on connections of their own, and never enter the state of an actor. Nodes keep
// them in files. If a node dies, readers use another replica, and the cluster makes a new replica.
// The nodes must run a troupe::Program (program.h). See modules/compute/docs/blobs.md.
//
// Threads: use a Blobs object, and its copies, only on the thread that made it.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "absl/time/time.h"
#include "troupe/compute/blob.h"
#include "troupe/runtime/task.h"

namespace troupe {

class ActorContext;
class BlobBackend;
class Client;

struct PutOptions {
  // On how many nodes the blob is stored: 1 to 3. A smaller cluster stores it on all its nodes.
  int replicas = 2;
  // If true, the node of the caller gets the first replica. Has no effect in a client.
  bool here = false;
  // If true, Put() answers only when the disks have the replicas. Otherwise it answers when the
  // replicas are in the page caches of the nodes. Only nodes with a data directory get durable
  // blobs.
  bool durable = false;
  // The nodes erase the blob when nobody has read it for this long, or up to a quarter longer.
  absl::Duration keep_unread = absl::InfiniteDuration();
};

class Blobs {
 public:
  // `client` must outlive this object and its tasks.
  explicit Blobs(Client& client);
  // Throws FAILED if the actor's node runs no troupe::Program, or if the actor is a child of
  // another actor.
  explicit Blobs(const ActorContext& context);
  explicit Blobs(std::shared_ptr<BlobBackend> backend) : backend_(std::move(backend)) {}

  // Stores the bytes, and resolves when all replicas exist. The blob stays until Erase(), unless
  // `options.keep_unread` is set. Rejects with OVERLOADED if too few nodes answer or have room.
  Task<Blob> Put(SharedBytes bytes, PutOptions options = {}) const;
  // Returns the bytes of the blob, or `size` of them from `offset` on, and checks their checksums.
  // A replica on the caller's own node is mapped into memory, and not copied. Rejects with an error
  // for which IsBlobLost() is true if no node has the blob, and with OVERLOADED if a node that may
  // have it does not answer.
  Task<SharedBytes> Get(const Blob& blob) const { return Get(blob, 0, blob.size); }
  Task<SharedBytes> Get(const Blob& blob, uint64_t offset, uint64_t size) const;
  // Erases all replicas. Does nothing if the blob does not exist. Bytes that Get() has returned
  // stay valid. Rejects with OVERLOADED if a node that is up does not answer, or if no node is up.
  Task<void> Erase(const Blob& blob) const;

 private:
  std::shared_ptr<BlobBackend> backend_;
};

// Returns true if Blobs::Get() failed because the blob was erased, or all its replicas are lost.
// Also works for an error that has passed through calls to actors.
bool IsBlobLost(const Error& error);

}  // namespace troupe
