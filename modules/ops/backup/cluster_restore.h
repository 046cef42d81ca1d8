// ClusterRestore: puts a backup into a cluster of any size, for `troupe restore`.
//
// Used on the event loop of its client. No restored actor runs before all are in, even if nodes die
// or the restore is interrupted. It then goes on when it is run again. Rules: docs/protocol.md
// P6.33.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "troupe/actors/client.h"
#include "troupe/ops/backup/backup_contents.h"
#include "troupe/ops/backup/shard_calls.h"
#include "troupe/runtime/task.h"

namespace troupe {

struct RestoreOptions {
  std::vector<std::string> without = {};  // Names of types that are left out.
  // If set, only this actor is restored, without its calls, and only its shard is closed.
  std::optional<ActorId> only = std::nullopt;
};

class ClusterRestore {
 public:
  struct Outcome {
    uint64_t actors = 0;                       // That were offered to the shards.
    uint64_t calls = 0;                        // That were under way, and go on.
    std::map<ActorId, std::string> refused;    // With the reasons.
    std::map<uint64_t, std::string> left_out;  // The names of such types, by their ids.
  };

  // `client` must have received a cluster map. It and `backup` outlive this object. Throws FAILED
  // if the backup is damaged or lacks what the options name, or if no node hosts one of its types,
  // unless that is retired.
  ClusterRestore(Client& client, const StoredBackup& backup, RestoreOptions options = {});

  // Restores nothing if a schema does not fit, or if another restore is unfinished.
  Task<Outcome> Run();
  // Ends an interrupted restore: the actors that are in start without the others.
  static kj::Promise<void> GiveUp(Client& client);

 private:
  void ChooseTypes();
  bool IsChosen(const ActorId& actor) const;
  bool ComesAlone(const ActorId& actor) const;
  std::vector<OpenLetter> ChooseLetters();
  Task<bool> ReadNotes(std::string begun, std::string complete);
  Task<void> AddOutlines();
  Task<void> ImportActors();
  void Add(ActorUpdate image);
  kj::Promise<void> SendActors();
  Task<void> SendActors(ShardId shard);
  Task<void> SendLetters(ShardId shard, const std::vector<OpenLetter>& letters, uint64_t sender);

  Client& client_;
  const SharedMap map_ = client_.map();
  ShardCalls calls_{client_};
  const StoredBackup& backup_;
  const RestoreOptions options_;
  BackupContents contents_;
  std::vector<ShardId> shards_;  // That are closed meanwhile.
  std::vector<HostedType> types_;
  std::map<ShardId, std::string> unsent_;  // Images of actors and rows.
  size_t unsent_bytes_ = 0;
  Outcome outcome_;
};

}  // namespace troupe
