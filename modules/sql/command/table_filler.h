// TableFiller: turns the stored actors and rows of a backup into rows of a Mirror's tables.
//
// What cannot be read stops nothing. It gets NULLs, and a row in the table of errors (S5).
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "mirror.h"
#include "troupe/actors/call_origin.h"
#include "troupe/state_map/tree/stored_maps.h"

namespace troupe {

class TableFiller {
 public:
  static constexpr const char* kErrorsTable = "troupe_errors";

  // The database and the tables outlive this object.
  TableFiller(SqlDatabase& database, const std::vector<MirrorTable*>& tables,
              const BackupInfo& info);

  void Take(const ActorUpdate& image);  // Those of a shard come in the order of their ids.
  std::vector<std::string> Finish();    // Returns the warnings.
  uint64_t rows() const { return rows_; }

 private:
  struct Target {
    const MirrorTable& table;
    SqlStatement insert;
    std::vector<SqlValue> row = {};
    uint64_t errors = 0;
    uint64_t other_versions = 0;
  };
  using MapTargets = std::map<std::string, Target, std::less<>>;

  void TakeState(Target& target, const ActorUpdate& image);
  void TakeEntry(const StoredMapEntry& entry);
  void EndMaps();
  uint32_t ReadFields(Target& target, capnp::StructSchema schema, std::string_view bytes);
  void AddRow(Target& target, std::string_view key, absl::FunctionRef<void()> read);
  void AddError(Target& target, std::string_view key, const std::string& error);

  SqlDatabase& database_;
  const kj::Own<CallOrigin> refs_;
  ClusterState names_;  // Has only the types, for the names in refs.
  std::map<uint64_t, Target> states_;
  std::map<uint64_t, MapTargets> maps_;
  ActorId owner_;  // The actor whose maps are being read.
  StoredMaps stored_maps_{[this](const StoredMapEntry& entry) { TakeEntry(entry); }};
  uint64_t rows_ = 0;
};

}  // namespace troupe
