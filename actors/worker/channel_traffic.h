// ChannelTraffic: carries parcels between the shards of this worker and all others.
//
// Used on one event loop only. All parcels of one turn of the event loop that go to the same node,
// or to the same worker of this node, travel together. A confirmation waits for other parcels, or
// for the next tick. A parcel that cannot be sent now is dropped, because its shard will send it
// again.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "troupe/actors/channels/congestion.h"
#include "troupe/actors/channels/floors.h"
#include "troupe/actors/channels/parcel.h"
#include "troupe/actors/worker/local_shards.h"
#include "troupe/rpc/link_pool.h"
#include "troupe/runtime/deferred.h"

namespace troupe {

class ChannelTraffic final : public ParcelSink {
 public:
  ChannelTraffic(WorkerSelf& self, LinkPool& links, LocalShards& local_shards)
      : self_(self), links_(links), local_shards_(local_shards) {}
  KJ_DISALLOW_COPY(ChannelTraffic);

  std::string* Send(const Parcel& parcel) override;
  void DeliverSoon(ShardId shard);

  // Takes well-formed parcels. Parcels from another node are passed on if they are for another
  // worker. Returns true if they may have left work for the next tick.
  enum class From : uint8_t { kThisNode, kAnotherNode };
  bool Take(From from, std::string_view parcels);
  void Tick(absl::Time now);
  Floors& floors() { return floors_; }

 private:
  // The boot number of a node, and the number of a worker if that node is this one. For other nodes
  // the worker is 0, because only they know which of their workers has a shard.
  using Address = std::pair<Boot, size_t>;
  struct Bundle {
    Address to;
    std::vector<std::string> full_frames = {};
    std::string frame = {};
    bool due = false;
  };

  std::string& Append(const Address& to, const Parcel& parcel);
  void SendSoon(Bundle& bundle);
  void PassOn(size_t worker, const Parcel& parcel, std::string_view body);
  void PassOnToAll(const Parcel& parcel, std::string_view body);
  void Run();
  void Transmit(const Address& to, std::string& parcels);
  void Announce(Parcel::Kind kind, const std::string& body);  // To all other workers.

  WorkerSelf& self_;
  LinkPool& links_;
  LocalShards& local_shards_;
  std::map<Address, Bundle> bundles_;  // They stay until a tick finds them empty.
  std::vector<Bundle*> due_;
  std::string leaving_;
  ShardList to_deliver_;
  ShardList delivering_;
  Deferred run_{[this] { Run(); }};
  Floors floors_{self_.options.replica.floors_every};
  absl::Time next_congestion_ = absl::InfinitePast();  // When congestion is announced next.
  absl::Time next_floors_ = absl::InfinitePast();
};

}  // namespace troupe
