// ActorChecks: goes through the actors of a backup, loads their states, replays their waiting
// methods, and lets the modules check their rows (actors/checks_rows.h).
//
// It holds one page of the backup, the stored calls of one shard and the rows of one actor at a
// time. It runs the user's code, so it lives in a child process (backup_check.h).
#pragma once

#include <map>
#include <optional>

#include "troupe/actors/checks_rows.h"
#include "troupe/ops/backup/backup_directory.h"
#include "troupe/ops/check/check_report.h"
#include "troupe/ops/check/offline_actor.h"
#include "troupe/ops/check/type_comparison.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe {

class ActorChecks final : private CheckedActor {
 public:
  // The references outlive this object.
  ActorChecks(UvMachine& machine, const BackupOnDisk& backup, Registry& registry,
              const TypeComparison& types, CheckReport& report);

  // Checks the items after the last one that the report has. Throws FAILED if the backup is
  // damaged.
  void Run();

 private:
  using RowsById = std::map<uint64_t, Row>;

  void CheckShard(ShardId shard);
  void Select(ActorId id, ActorRows::Stored rows);
  void CheckRowsOf(const ActorId& owner, const RowsById& rows);
  void CheckTable(TableId table);
  void CheckActor(const ActorUpdate& image, OfflineRuns& runs);
  void CheckRun(const ActorUpdate& image, OfflineRun& run);
  kj::Own<ActorBase> LoadState(const ActorUpdate& image);
  struct Finding {
    CheckReport::Verdict verdict = CheckReport::Verdict::kFits;
    std::string why = {};
  };
  // Like Check(), for an item that may also return its verdict.
  void Judge(std::string_view kind, std::string_view item, kj::FunctionParam<Finding()> judge);
  RowsById ReadRowsOf(const ActorId& owner) const;
  const UnknownFields* unknown_fields() const {
    return types_.readable.at(actor_->id().type).get();
  }

  // Implements CheckedActor, for `actor_`.
  ActorAccess& access() override { return *actor_; }
  Host& host() override { return machine_.control(); }
  kj::WaitScope& wait_scope() override { return machine_.wait_scope(); }
  const Registry& registry() const override { return registry_; }
  std::string NameOf(const ActorId& other) const override;
  kj::Own<CallOrigin> Origin() override { return actor_->Origin(); }
  kj::Own<ActorBase> MakeObject() override { return actor_->MakeObject(); }
  void Check(std::string_view kind, std::string_view item,
             kj::FunctionParam<void()> check) override;

  UvMachine& machine_;
  const BackupOnDisk& backup_;
  Registry& registry_;
  const TypeComparison& types_;
  CheckReport& report_;
  ClusterState names_;                // Has only the types.
  const CheckReport::Position done_;  // An earlier child has checked the items up to this one.
  CheckReport::Position position_;
  std::optional<OfflineActor> actor_;
};

}  // namespace troupe
