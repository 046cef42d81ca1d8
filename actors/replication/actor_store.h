// ActorStore: the actors of one shard, as one replica of the shard has them. The primary sends
// changes in numbered batches, and the store has each actor as it was after the last batch that
// changed it. The store also keeps the *mark*: the last batch that all in-sync replicas are known
// to have. A deleted actor leaves a *tombstone* until the mark has passed it.
//
// Does no I/O and reads no clock. Not thread-safe. The primary has a store, too, and applies the
// same updates to it that it sends to the other replicas. If another replica needs the whole state
// of an actor, the primary takes the state from its store, because the actor's object in memory may
// be in the middle of a method (docs/protocol.md P3.9).
//
// The store also has the rows of the actors. It treats each row like an actor whose state is the
// row (names/row_id.h, P6.26).
//
// The store of a durable replica may be *partial*: it then lacks entries that only the disk has.
// Its user must try to read a missing entry from the disk before it concludes that there is none
// (P3.29).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/container/node_hash_map.h"
#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/replication/change_notes.h"
#include "troupe/actors/replication/replica_message.h"
#include "troupe/actors/rows.h"
#include "troupe/runtime/recycled.h"

namespace troupe {

class RecordReader;

struct StoredActor {
  Version version = {};
  // Null in a tombstone. Its bytes do not change while anybody else holds them.
  Row state = nullptr;
  RecycledString books = {};
  absl::Time written = {};  // When the books were written last, by the clock of this node.

  bool tombstone() const { return state == nullptr; }
  // Returns an image or a tombstone, which borrows from this object.
  ActorUpdate Whole(absl::Time now, ActorView actor) const;
};

class ActorStore {
 public:
  ActorStore() = default;
  ActorStore(absl::Time now, const Updates& images) {  // From a disk.
    for (const ActorUpdate& image : images) Fill(now, image);
  }
  ActorStore(ActorStore&&) = default;
  ActorStore& operator=(ActorStore&&) = default;

  // Return null if the store does not have the actor. The pointer is valid until the store changes.
  const StoredActor* Find(const ActorId& actor) const;
  const StoredActor* FindWithTombstones(ActorView actor) const;
  bool Has(const ActorId& actor) const { return Find(actor) != nullptr; }
  // Returns (0, 0) if the store knows nothing of the actor. A tombstone has a version, too.
  Version VersionOf(const ActorId& actor) const;

  enum class Outcome : uint8_t {
    kApplied,
    kOlder,      // The store already has this version or a newer one (P3.3).
    kWrongBase,  // The update is a delta that does not fit what is stored.
  };
  Outcome Apply(absl::Time now, const ActorUpdate& update) {
    return ApplyTo(EntryOf(update.actor), now, update, nullptr);
  }
  // Apply() in two steps, for a caller that looks at the entry first. EntryOf() returns null if
  // there is none, and also finds tombstones. A caller that already has the resulting state passes
  // it as `state`, and the store then shares it instead of making a copy.
  using Entry = std::pair<const ActorId, StoredActor>;
  Entry* EntryOf(ActorView actor);
  Outcome ApplyTo(Entry* found, absl::Time now, const ActorUpdate& update, Row state);
  // Like Apply(), for an image that all in-sync replicas have. If the actor is new to the store, it
  // does not appear in ListAboveMark(), and so may leave memory before the mark has passed it.
  Outcome ApplyAcknowledged(absl::Time now, const ActorUpdate& image);
  // Applies all updates, or none if one is malformed, does not fit or has another version (P3.3).
  bool ApplyBatch(absl::Time now, Version version, const Updates& updates);
  // Gives the actor a higher version. If the store does not have it, makes a tombstone.
  const StoredActor& Restamp(const ActorId& actor, Version version);

  bool partial() const { return partial_; }
  void SetPartial() { partial_ = true; }
  // Adds an image that was read from the disk, unless the store has an entry for the actor.
  void Fill(absl::Time now, const ActorUpdate& image);
  // Removes an entry from memory, and makes the store partial. It must not be in ListAboveMark().
  void Evict(const ActorId& actor);

  // ListAboveMark() returns the actors with changes that some in-sync replica may lack. ListAll()
  // returns all actors. Both lists include tombstones and are sorted by actor.
  std::vector<Report::Entry> ListAboveMark() const;
  std::vector<Report::Entry> ListAll() const;
  // Calls visit(const ActorId&, const StoredActor&) for all but tombstones, in no certain order.
  template <typename Visit>
  void ForEach(Visit visit) const {
    for (const auto& [actor, stored] : actors_) {
      if (!stored.tombstone()) visit(actor, stored);
    }
  }
  template <typename Visit>
  void ForEachWithoutRows(Visit visit) const {
    ForEach([&visit](const ActorId& actor, const StoredActor& stored) {
      if (actor.type != kRowType) visit(actor, stored);
    });
  }
  // Calls visit(const ActorId&, const StoredActor&) in the order of the ids, also for tombstones,
  // until it returns false.
  template <typename Visit>
  void Scan(const IdRange& range, Visit visit) const {
    auto at = in_order_.lower_bound(ActorView(range.first));
    while (at != in_order_.end() && (*at)->first < range.end && visit((*at)->first, (*at)->second))
      ++at;
  }
  template <typename Visit>
  void ScanBackwards(const IdRange& range, Visit visit) const {
    for (auto at = in_order_.lower_bound(ActorView(range.end)); at != in_order_.begin();) {
      const Entry& entry = **--at;
      if (entry.first < range.first || !visit(entry.first, entry.second)) return;
    }
  }

  // Shows the store of a primary as it was after one batch, for as long as that epoch lasts. A view
  // costs nothing until an actor changes, and then keeps the actor's old value.
  //
  // The view of a partial store also has a snapshot of the disk. To use it, read images from that
  // snapshot into a new ActorStore, and pass the view to Scan() of the new store.
  class View {
   public:
    explicit View(Version batch, std::shared_ptr<RecordReader> disk = nullptr)
        : batch_(batch), disk_(std::move(disk)) {}
    const std::shared_ptr<RecordReader>& disk() const { return disk_; }
    // Gives an actor's value to a view that OpenView() has not made, and that the store therefore
    // does not update. Null stands for an actor that was erased.
    void Keep(const ActorId& actor, const StoredActor* stored) {
      old_.emplace(actor, stored == nullptr ? StoredActor() : *stored);
    }
    Version batch() const { return batch_; }
    // Frees the old values of the actors before `first`, which must not be read any more.
    void ForgetBefore(const ActorId& first);

   private:
    friend class ActorStore;
    const Version batch_;
    const std::shared_ptr<RecordReader> disk_;
    ActorId first_;
    std::map<ActorId, StoredActor> old_;
  };
  std::shared_ptr<View> OpenView(Version last_batch);
  // Like the other Scan(), but begins at the view's first actor. Passes null for an actor that did
  // not exist at the time of the view.
  void Scan(const View& view,
            absl::FunctionRef<bool(const ActorId&, const StoredActor*)> visit) const;

  // Notes that all in-sync replicas have every change up to the version `mark`, unless the stored
  // mark is higher. Tombstones up to this version are no longer needed.
  void RaiseMark(Version mark);
  Version mark() const { return mark_; }

  // Null unless the store notes its changes. See ReplicaState::takes_notes.
  ChangeNotes* notes() { return notes_.get(); }
  const ChangeNotes* notes() const { return notes_.get(); }
  void BeginNotes(Version position) { notes_ = std::make_unique<ChangeNotes>(position); }
  void EndNotes() { notes_ = nullptr; }

  size_t size() const { return actors_.size(); }
  size_t size_without_rows() const { return size() - rows_; }
  size_t bytes() const { return bytes_; }  // Of all states and books.
  size_t key_bytes() const { return key_bytes_; }

 private:
  using Table = absl::node_hash_map<ActorId, StoredActor, ActorView::Hash, ActorView::Equal>;
  Entry& Insert(ActorView actor);
  void Erase(Entry* entry);
  void Commit(Entry* found, absl::Time now, const ActorUpdate& update, Row state);
  void PassMark();
  void Preserve(const Entry& entry);
  StoredActor& Stamp(Entry* found, ActorView actor, Version version, EntryChange change);

  struct ById {
    using is_transparent = void;
    static ActorView Of(ActorView actor) { return actor; }
    static ActorView Of(const Entry* entry) { return entry->first; }
    bool operator()(const auto& left, const auto& right) const {
      return ActorView::Less()(Of(left), Of(right));
    }
  };

  Table actors_;
  absl::btree_set<const Entry*, ById> in_order_;  // All entries of actors_.
  struct Change {
    Version version;
    Entry* entry;
    bool leaves_tombstone = false;
  };
  // The changes that the mark has not passed yet, from the index passed_ on. The earlier ones are
  // erased in bulk.
  std::vector<Change> recent_;
  size_t passed_ = 0;
  // The entry whose books were last appended to. Nearly every batch appends to it again.
  Entry* appended_ = nullptr;
  // Whether recent_ is sorted by version. Snapshots and disks bring versions in any order.
  bool sorted_ = true;
  bool partial_ = false;
  Version mark_;
  std::vector<std::weak_ptr<View>> views_;
  std::unique_ptr<ChangeNotes> notes_;
  size_t rows_ = 0;  // How many entries of actors_ are rows.
  size_t bytes_ = 0;
  size_t key_bytes_ = 0;
};

}  // namespace troupe
