// ClusterScan: asks all shards of a type for their actors, and merges the answers into one page or
// one count.
//
// Used on one event loop only. The shards take turns, so that the page soon has a last key. From
// then on, no shard is asked for keys beyond it.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>

#include "troupe/actors/calls/part_method.h"
#include "troupe/queries/queries.h"
#include "troupe/runtime/host.h"

namespace troupe {

// The method of the framework that looks through some actors of the called actor's type and shard
// (queries.capnp).
inline constexpr uint16_t kScanMethod = 29;

inline constexpr uint16_t kPatchMethod = PartMethod(Queries::kTable, 0, kRecorded | kForClients);

class ClusterScan {
 public:
  enum class Wanted : uint8_t { kPage, kCount };
  // `map` must know the type.
  ClusterScan(Host& host, kj::Own<CallOrigin> origin, const ClusterState& map, uint64_t type,
              ActorQuery query, Wanted wanted, SendOptions options);

  kj::Promise<void> Run();  // This object must outlive the promise.
  uint64_t count() const { return count_; }
  ActorPage TakePage();

 private:
  struct Shard {
    ActorId name;  // Any actor of the shard.
    std::string from;
    size_t most = 0;
  };
  struct Found {
    size_t bytes = 0;
    Payload state;
  };
  kj::Promise<void> AskNext();
  void Take(Shard shard, const Payload& answer);
  void Trim();

  Host& host_;
  kj::Own<CallOrigin> origin_;
  const ActorQuery query_;
  SendOptions options_;
  const absl::Time deadline_;
  std::deque<Shard> unfinished_;  // Without those that are being asked.
  uint64_t count_ = 0;
  std::map<std::string, Found> found_;
  size_t bytes_ = 0;                   // Of found_.
  std::optional<std::string> beyond_;  // The least key that did not fit into the page.
};

}  // namespace troupe
