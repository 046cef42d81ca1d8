// DueHeap: stores a due time for each of many actors, and finds the actor that is due next.
//
// Does no I/O and reads no clock. Not thread-safe. Each actor has at most one due time: a new one
// replaces the old one. Actors that are due at the same time come in the order of their ids, so the
// result does not depend on memory addresses. Source: Williams, "Algorithm 232: Heapsort", 1964.
#pragma once

#include <cstddef>
#include <vector>

#include "absl/container/node_hash_map.h"
#include "absl/time/time.h"
#include "troupe/actors/names/actor_id.h"

namespace troupe {

class DueHeap {
 public:
  // Sets the due time of an actor. With InfiniteFuture, does the same as Erase().
  void Set(const ActorId& actor, absl::Time due);
  void Erase(const ActorId& actor);
  void Clear();

  absl::Time next() const;  // InfiniteFuture if there are no actors.
  // Removes and returns the actors that are due at `now`, earliest first, at most `most`.
  std::vector<ActorId> TakeDue(absl::Time now, size_t most);
  bool Has(const ActorId& actor) const { return where_.contains(actor); }
  size_t size() const { return heap_.size(); }

 private:
  struct Entry {
    absl::Time due;
    std::pair<const ActorId, size_t>* where;  // In where_, whose entries never move.
  };
  static bool Before(const Entry& a, const Entry& b) {
    return a.due != b.due ? a.due < b.due : a.where->first < b.where->first;
  }
  void Place(size_t at, Entry entry);
  void Up(size_t at);
  void Down(size_t at);
  void RemoveAt(size_t at);

  std::vector<Entry> heap_;
  absl::node_hash_map<ActorId, size_t> where_;
};

}  // namespace troupe
