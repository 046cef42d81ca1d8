// ColdActors: reads the actors of a durable shard from the disk into the store of its primary
// (docs/protocol.md P3.29).
//
// Used on one event loop only. While a callback runs, the store has all entries that it has asked
// for. Afterwards, they may be evicted again. If the store is not partial, it has all entries
// anyway, and callbacks run at once. Clear() drops the callbacks that wait.
#pragma once

#include <list>
#include <map>
#include <optional>
#include <vector>

#include "kj/function.h"
#include "troupe/actors/replication/replica_disk.h"
#include "troupe/actors/shard/shard_index.h"

namespace troupe {

class ColdActors {
 public:
  using BeginRead = kj::Function<OwnedRead(DiskRead read, PendingRead::Then then)>;
  // The references outlive this object.
  ColdActors(const ActorStore& store, const ShardIndex& index, BeginRead begin)
      : store_(store), index_(index), begin_(kj::mv(begin)) {}

  // A read may stop early, at its limit of bytes. `then` gets the first id that was not read.
  void Read(DiskRead read, kj::Function<void(const ActorId& end)> then);
  // Passes the images that were read to `then`, which never runs at once.
  void ReadImagesOf(DiskRead read, kj::Function<void(const ReadImages&)> then);
  // Reads an actor with its rows. The callbacks for one actor run in order.
  void Load(const ActorId& actor, kj::Function<void()> then);
  bool IsLoading(ActorView actor) const { return loads_.contains(actor); }
  size_t loading() const { return loads_.size(); }
  void Clear();

 private:
  struct OpenRead {
    OwnedRead pending;
    kj::Function<void(const ReadImages&)> then;
  };
  void LoadRows(const ActorId& actor);
  void EndLoad(const ActorId& actor);

  const ActorStore& store_;
  const ShardIndex& index_;
  BeginRead begin_;
  std::list<OpenRead> reads_;
  std::map<ActorId, std::list<kj::Function<void()>>, ActorView::Less> loads_;
};

}  // namespace troupe
