#include "troupe/actors/replication/actor_table.h"

#include <utility>

namespace troupe {
namespace {

// Pack() compacts idle actors, a few at a time. Each call checks kLookedAtLeast actors, plus one
// for every kActorsPerLook actors in the table. So a call blocks the event loop only briefly, and a
// pass over all actors takes at most kActorsPerLook calls.
constexpr size_t kLookedAtLeast = 4;
constexpr size_t kActorsPerLook = 1024;

void DropOldRecords(absl::Time now, RecordTable& records) {
  records.Age(now);
  records.ForgetChanges();
}

}  // namespace

StoredActor* ActorTable::Use(const ActorId& actor) {
  const auto it = entries_.find(actor);
  if (it == entries_.end()) return nullptr;
  Entry& entry = it->second;
  if (entry.packed) {
    entry.whole = std::make_unique<StoredActor>(Unpack(*entry.packed));
    entry.packed = nullptr;
  }
  entry.used = true;
  List(actor, entry);
  return entry.whole.get();
}

StoredActor& ActorTable::Add(const ActorId& actor) {
  Entry& entry = entries_[actor];
  entry.whole = std::make_unique<StoredActor>();
  entry.used = true;
  List(actor, entry);
  return *entry.whole;
}

void ActorTable::List(const ActorId& actor, Entry& entry) {
  if (!std::exchange(entry.listed, true)) next_round_.push_back(actor);
}

const ActorTable::Entry* ActorTable::Peek(const ActorId& actor) const {
  const auto it = entries_.find(actor);
  return it == entries_.end() ? nullptr : &it->second;
}

StoredActor ActorTable::Unpack(const PackedActor& packed) const {
  StoredActor actor = packed.Unpack();
  if (packed.next_aging() <= aged_) DropOldRecords(aged_, actor.records);
  return actor;
}

void ActorTable::AgeRecords(absl::Time now) {
  aged_ = now;
  for (auto& [actor, entry] : entries_) {
    if (entry.packed) {
      if (entry.packed->next_aging() <= now) List(actor, entry);
      continue;
    }
    RecordTable& records = entry.whole->records;
    const size_t before = records.encoded_bytes();
    DropOldRecords(now, records);
    if (records.encoded_bytes() < before) List(actor, entry);  // It may be small enough now.
  }
}

absl::Time ActorTable::NextPacking(absl::Duration pause) const {
  if (!this_round_.empty()) return round_ended_;
  return next_round_.empty() ? absl::InfiniteFuture() : round_ended_ + pause;
}

void ActorTable::Pack(absl::Time now, absl::Duration pause) {
  if (now < NextPacking(pause)) return;
  if (this_round_.empty()) this_round_ = std::exchange(next_round_, {});
  size_t left = kLookedAtLeast + entries_.size() / kActorsPerLook;
  for (; left > 0 && !this_round_.empty(); --left) {
    Look(std::move(this_round_.back()));
    this_round_.pop_back();
  }
  if (!this_round_.empty()) return;
  this_round_ = std::vector<ActorId>();  // Frees the memory of the list.
  round_ended_ = now;
}

void ActorTable::Look(ActorId actor) {
  const auto it = entries_.find(actor);
  if (it == entries_.end()) return;
  Entry& entry = it->second;
  if (std::exchange(entry.used, false)) return next_round_.push_back(std::move(actor));
  entry.listed = false;
  if (entry.packed) {
    entry.whole = std::make_unique<StoredActor>(Unpack(*entry.packed));
  }
  entry.packed = PackedActor::Pack(*entry.whole);
  if (entry.packed) entry.whole = nullptr;
}

}  // namespace troupe
