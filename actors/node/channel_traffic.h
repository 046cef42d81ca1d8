// ChannelTraffic: carries parcels between the shards of this worker and all others.
//
// Used on one event loop only. All parcels for one worker from the same turn of the event loop go
// into one frame. A confirmation waits for other parcels, or for the next tick. What cannot be sent
// now is dropped, because its shard sends it again.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "troupe/actors/channels/congestion.h"
#include "troupe/actors/channels/floors.h"
#include "troupe/actors/channels/parcel.h"
#include "troupe/actors/node/shard_copies.h"
#include "troupe/actors/node/shard_list.h"
#include "troupe/rpc/link_pool.h"
#include "troupe/runtime/deferred.h"

namespace troupe {

class ChannelTraffic final : public ParcelSink {
 public:
  ChannelTraffic(WorkerSelf& self, LinkPool& links, ShardCopies& copies)
      : self_(self), links_(links), copies_(copies) {}
  KJ_DISALLOW_COPY(ChannelTraffic);

  std::string* Send(const Parcel& parcel) override;
  void DeliverSoon(ShardId shard);

  // Takes parcels for any worker of this node. They must be well-formed. Returns true if they
  // may have left work for the next tick.
  bool Take(size_t worker, std::string_view parcels);
  void Tick(absl::Time now);
  Floors& floors() { return floors_; }

 private:
  using Address = std::pair<Boot, size_t>;  // A process, and one of its workers.
  struct Bundle {
    Address to;
    std::vector<std::string> full_frames = {};
    std::string frame = {};
    bool due = false;
  };

  std::string& Append(const Address& to, const Parcel& parcel);
  void SendSoon(Bundle& bundle);
  void Run();
  void Transmit(const Address& to, std::string& parcels);
  void Announce(Parcel::Kind kind, const std::string& body);  // To all other workers.

  WorkerSelf& self_;
  LinkPool& links_;
  ShardCopies& copies_;
  std::map<Address, Bundle> bundles_;  // They stay until a tick finds them empty.
  std::vector<Bundle*> due_;
  std::string leaving_;
  ShardList to_deliver_;
  ShardList delivering_;
  Deferred run_{[this] { Run(); }};
  Floors floors_{self_.options.replica.floors_every};
  absl::Time next_congestion_ = absl::InfinitePast();  // When each is announced.
  absl::Time next_floors_ = absl::InfinitePast();
};

}  // namespace troupe
