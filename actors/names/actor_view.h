// ActorView: an ActorId that borrows its key, so that a table can be searched without a copy of it.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/hash/hash.h"
#include "troupe/actors/names/actor_id.h"

namespace troupe {

struct ActorView {
  ActorView() = default;
  ActorView(uint64_t type, std::string_view key) : type(type), key(key) {}
  ActorView(const ActorId& id) : type(id.type), key(id.key) {}
  explicit operator ActorId() const { return {type, std::string(key)}; }

  uint64_t type = 0;
  std::string_view key;

  // For Abseil's tables with an ActorId as their key.
  struct Hash {
    using is_transparent = void;
    size_t operator()(ActorView actor) const {
      return absl::HashOf(actor.type, absl::string_view(actor.key.data(), actor.key.size()));
    }
  };
  struct Less {
    using is_transparent = void;
    bool operator()(ActorView a, ActorView b) const {
      return a.type != b.type ? a.type < b.type : a.key < b.key;
    }
  };
  struct Equal {
    using is_transparent = void;
    bool operator()(ActorView a, ActorView b) const { return a.type == b.type && a.key == b.key; }
  };
};

}  // namespace troupe
