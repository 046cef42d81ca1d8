// ClusterRestore: puts a backup into a cluster of any size, for `troupe restore`.
//
// Used on the event loop of its client. It leaves the cluster held, so no restored actor runs until
// ClusterHold releases it. If nodes die or the restore is interrupted, it goes on when it is run
// again. Rules: docs/protocol.md P6.33.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/ops/backup/backup_contents.h"
#include "troupe/ops/backup/cluster_hold.h"
#include "troupe/ops/backup/shard_calls.h"
#include "troupe/ops/backup/waiting_work.h"
#include "troupe/runtime/task.h"

namespace troupe {

struct RestoreOptions {
  std::vector<std::string> without = {};  // Names of types that are left out.
  // If set, only this actor is restored, without its calls, and the cluster is not held.
  std::optional<ActorId> only = std::nullopt;
  bool with_workflows = false;  // Of that one actor.
};

class ClusterRestore {
 public:
  struct Outcome {
    uint64_t actors = 0;                       // That were offered to the shards.
    uint64_t calls = 0;                        // That were under way, and go on.
    std::map<ActorId, std::string> refused;    // With the reasons.
    std::map<uint64_t, std::string> left_out;  // The names of such types, by their ids.
    // Shards that an interrupted run had filled. What they took or refused is not counted above.
    size_t skipped_shards = 0;
  };

  // `client` must have received a cluster map. It and `backup` outlive this object. Throws FAILED
  // if the backup is damaged or lacks what the options name, or if no node hosts one of its types,
  // unless that is retired.
  ClusterRestore(Client& client, const StoredBackup& backup, RestoreOptions options = {});

  bool backup_is_empty() const { return contents_.types.empty(); }

  // Holds the cluster and closes the shards, unless a schema does not fit or another restore is
  // unfinished.
  Task<void> Close();
  Task<Outcome> Run();  // Begins with Close(), if that was not called.
  // Returns the work that the chosen actors have waiting in the backup. Call it after Close().
  WaitingWork CountWork(const WorkReaders& readers) const;
  // Returns how many actors with a state a restore would be mixed with, at most. Those that it
  // replaces do not count. Returns 0 if a restore is unfinished, since that is no live data.
  static Task<uint64_t> CountLiveActors(Client& client);
  // Ends an interrupted restore: the cluster is then held, with the actors that are in.
  static Task<void> GiveUp(Client& client);

 private:
  enum class Stage : uint8_t { kBegun, kComplete };
  std::string Note(Stage stage) const;
  kj::Promise<Payload> Import(ShardId shard, const ShardCalls::WriteImport& write);
  void ChooseTypes();
  bool IsChosen(const ActorId& actor) const;
  bool IsFilled(ShardId shard) const;
  bool HasGoneOn(ShardId shard) const;
  std::vector<OpenLetter> ChooseLetters();
  Task<void> ReadNotes();
  Task<void> AddOutlines();
  Task<void> Hold();
  Task<void> AdmitOneActor();
  Task<void> ImportActors();
  void Add(ActorUpdate image);
  std::string RestoredBooks(std::string_view stored, ShardId shard) const;
  bool LeavesOutWorkflows() const { return options_.only && !options_.with_workflows; }
  Task<Payload> ImportWhenThereIsRoom(ShardId shard, ShardCalls::WriteImport write);
  kj::Promise<void> SendActors();
  Task<void> SendActors(ShardId shard);
  Task<void> SendLetters(ShardId shard, const std::vector<OpenLetter>& letters);

  Client& client_;
  const SharedMap map_ = ClientAccess(client_).map();
  ShardCalls calls_{client_};
  ClusterHold hold_{client_};
  const StoredBackup& backup_;
  const RestoreOptions options_;
  BackupContents contents_;
  std::vector<ShardId> shards_;  // That this restore concerns.
  std::set<ShardId> closed_;
  bool has_closed_ = false;
  absl::Time now_;  // The cluster's time when it was closed.
  // The actors are as long idle at this time as at the backup. It is the same in a retried restore.
  absl::Time restored_at_;
  bool was_complete_ = false;  // An interrupted run has left the complete note on some shard.
  std::set<ShardId> restored_before_;
  std::vector<HostedType> types_;
  std::map<ShardId, std::string> unsent_;  // Images of actors and rows.
  size_t unsent_bytes_ = 0;
  Outcome outcome_;
};

}  // namespace troupe
