// TableFiller: turns the stored actors and rows of a backup into rows of tables.
//
// What cannot be read stops nothing. It gets NULLs, and a row in the table of errors (S5).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "mirror_table.h"
#include "troupe/actors/call_origin.h"
#include "troupe/state_map/tree/stored_maps.h"

namespace troupe {

class TableFiller {
 public:
  using TakeRow = std::function<void(const MirrorTable&, const SqlRow&)>;

  // The tables outlive this object. A row whose key and entry have more than `key_bytes_max`
  // together becomes an error.
  TableFiller(const std::vector<const MirrorTable*>& tables, const std::vector<HostedType>& types,
              TakeRow take, size_t key_bytes_max = SIZE_MAX);

  // As for `troupe actors ls`, an actor with workflows exists before it has saved any state.
  static bool ExistsWithoutState(const ActorUpdate& image);
  bool Needs(ActorView id) const;  // Says whether this actor or row matters to the tables.

  void Take(const ActorUpdate& image);  // Those of a shard come in the order of their ids.
  // These two take a single row.
  void TakeState(ActorView actor, std::string_view state);
  void TakeEntry(ActorView owner, const StoredMapEntry& entry);
  std::vector<std::string> Finish();  // Returns the warnings.
  uint64_t rows() const { return rows_; }

 private:
  struct Target {
    const MirrorTable& table;
    SqlRow row = {};
    uint64_t errors = 0;
    uint64_t other_versions = 0;
  };
  using MapTargets = std::map<std::string, Target, std::less<>>;

  void EndMaps();
  uint32_t ReadFields(Target& target, capnp::StructSchema schema, std::string_view bytes);
  void AddRow(Target& target, std::string_view key, absl::FunctionRef<void()> read);
  void AddError(Target& target, std::string_view key, const SqlValue& entry,
                const std::string& error);

  const TakeRow take_;
  const size_t key_bytes_max_;
  const kj::Own<CallOrigin> refs_;
  ClusterState names_;  // Has only the types, for the names in refs.
  std::map<uint64_t, Target> states_;
  std::map<uint64_t, MapTargets> maps_;
  ActorId owner_;  // The actor whose maps are being read.
  StoredMaps stored_maps_{[this](const StoredMapEntry& entry) { TakeEntry(owner_, entry); }};
  uint64_t rows_ = 0;
};

}  // namespace troupe
