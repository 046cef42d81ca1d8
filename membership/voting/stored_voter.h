// StoredVoter: this node's voter, which votes on new cluster maps. If the node has a data
// directory, the voter's state is on disk before the voter answers.
//
// RegisterAcceptor decides what the voter promises, accepts and answers. Threads: use it only on
// the control loop. If the disk fails, the voter answers nothing until the disk can be written
// again. Rules: docs/protocol.md P2.2-2.3.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "kj/async.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/register/register_acceptor.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class StoredVoter {
 public:
  explicit StoredVoter(Self& self);
  KJ_DISALLOW_COPY(StoredVoter);

  // Loads the voter's state from the data directory. Ignores a state that was stored under another
  // voter id, with one exception: if the directory was copied, the state of the voter on the
  // original directory is loaded.
  absl::Status Load();
  // Makes this a new voter, which keeps only the generation. Call this when the storage id has
  // changed.
  void BecomeNew();
  const AcceptorState& state() const { return acceptor_.state(); }

  // Handles one request. Calls `reply` once: with the answer when the state is on disk, or with
  // nothing if the voter gives no answer.
  using Reply = std::function<void(std::optional<VoterReply> reply)>;
  void Vote(const VoterRequest& request, Reply reply);
  bool can_write() const { return votes_; }
  bool IsPrompt() const;  // False if the last write, or the present one, is slow or has failed.
  // See RegisterAcceptor.
  void Enter(uint64_t generation) { acceptor_.Enter(generation); }
  bool VotesIn(uint64_t generation) const { return acceptor_.VotesIn(generation); }

  // Makes this voter accept `value` directly, without a request from a proposer. `value` is the
  // first cluster map of a new cluster, or the first map after a recovery from a lost quorum.
  // Resolves to false if this voter has promised a higher ballot. Rejects if the disk fails.
  kj::Promise<bool> AcceptFounding(const Ballot& ballot, ValuePtr value);
  // Undoes AcceptFounding(). Call this when the attempt to create a cluster has failed.
  kj::Promise<bool> ForgetFounding();

 private:
  void Persist();
  kj::Promise<void> WriteUntilDone();

  Self& self_;
  RegisterAcceptor acceptor_;
  bool votes_ = true;   // False while the disk cannot be written.
  bool dirty_ = false;  // True if the state has changed since the last write began.
  bool writing_ = false;
  absl::Time write_began_;
  absl::Duration last_write_took_;
  std::vector<std::function<void(bool written)>> after_write_;  // Replies that wait for the disk.
  Tasks tasks_;
};

}  // namespace troupe
