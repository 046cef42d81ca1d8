// Description: what a member tells the others about itself: its identity, incarnation, addresses
// and metadata.
//
// A stored Description never changes, so several records can share it. A process that runs many
// Swim objects, such as a test with many simulated nodes, gives all of them the same
// DescriptionPool. Then a description that many of these objects need is stored only once. Not
// thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/container/flat_hash_set.h"
#include "troupe/membership/gossip/member.h"

namespace troupe {

struct Description {
  MemberId id;
  uint64_t incarnation = 0;
  std::string rpc_address;
  std::string gossip_address;
  std::string metadata;

  RumourRank rank() const { return {id.boot, incarnation}; }
  friend bool operator==(const Description&, const Description&) = default;
};

Description DescriptionOf(const Member& member);
bool SameContent(const Description& a, const Member& b);

class DescriptionPool {
 public:
  // Returns the stored description that equals `description`. If there is none, stores
  // `description` and returns it. Now and then removes the descriptions that nobody uses any more,
  // so the pool does not grow without limit.
  std::shared_ptr<const Description> Share(Description description);

 private:
  using Held = std::shared_ptr<const Description>;
  struct Hash {
    using is_transparent = void;
    size_t operator()(const Description& description) const;
    size_t operator()(const Held& held) const { return (*this)(*held); }
  };
  struct Equal {
    using is_transparent = void;
    bool operator()(const Held& a, const Held& b) const { return *a == *b; }
    bool operator()(const Held& a, const Description& b) const { return *a == b; }
  };

  absl::flat_hash_set<Held, Hash, Equal> held_;
  size_t look_at_ = 64;
};

}  // namespace troupe
