// JoinRequester: asks the voters to make this process a member, and keeps its identity on disk.
//
// The record "identity" of the data directory has the storage id, and the nonces (random ids) of
// the processes that may have joined with this storage id. This record is written before this
// process joins (docs/protocol.md P1.2 to P1.5).
//
// Threads: use it only on the control loop. Retries until the process has joined, or until it is
// clear that the process can never be a member. Logs why the process has not joined yet.
#pragma once

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "kj/async.h"
#include "troupe/membership/links/gossip_shell.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/voting/announcer.h"
#include "troupe/membership/voting/register_shell.h"
#include "troupe/runtime/ids.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

// Each process of this node adds its nonce (a random id) to a list in the data directory. The list
// keeps only this many of the newest nonces. If the cluster map names a process that is no longer
// in the list, this node treats its data directory as a copy.
inline constexpr size_t kNoncesMax = 1024;

// The record "identity". control.capnp explains the fields.
struct StoredIdentity {
  Id128 storage;
  std::string node;
  std::vector<Id128> nonces;
  uint64_t birth = 0;
  Id128 copy_of;
  bool lost_vote = false;
};

class JoinRequester {
 public:
  // If this process can never be a member, tells `announcer` and does not try again.
  JoinRequester(Self& self, GossipShell& gossip, MapStore& maps, RegisterShell& shell,
                Announcer& announcer);
  KJ_DISALLOW_COPY(JoinRequester);

  // Reads the identity record. If there is none, chooses a random storage id. So it does if that
  // record or the vote is damaged (P2.3). Errors: DataLoss if nothing says whose directory this is,
  // FailedPrecondition if it belongs to another node.
  absl::Status Load();
  // Resolves when the identity record is on disk, with the nonce of this process. Before that, this
  // node must neither join nor create a cluster. Retries as long as the disk cannot be written.
  kj::Promise<void> Prepare();

  // Call this when there is a new map. If it is the first map with this process as a member, sets
  // `self.boot` and returns true.
  bool OnNewMap();
  // Returns why the last try to join failed. Empty if none has failed.
  const std::string& trouble() const { return trouble_; }

 private:
  kj::Promise<void> WriteIdentity();
  kj::Promise<void> WriteUntilDone();
  bool StorageIsOurs() const;
  void GiveUpVote(const std::string& why);
  kj::Promise<void> Try();
  kj::Promise<void> TryLater();
  Join Command() const;
  void Explain(const absl::Status& status, const Join& command);

  Self& self_;
  GossipShell& gossip_;
  MapStore& maps_;
  RegisterShell& shell_;
  Announcer& announcer_;
  std::string trouble_;
  bool trying_ = false;
  bool prepared_ = false;
  bool clears_vote_ = false;  // The record of the vote is damaged or missing.
  bool superseded_ = false;   // True once this node has logged that another process has its name.
  absl::Duration wait_ = absl::ZeroDuration();
  absl::Time refused_since_ = absl::InfiniteFuture();
  absl::Time say_at_ = absl::InfinitePast();
  Tasks tasks_;
};

}  // namespace troupe
