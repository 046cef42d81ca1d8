// ActorUpdate: the change of one actor in one batch. Updates: any number of them, as bytes.
//
// The primary encodes a batch once. The same bytes go to each replica and to each disk, and the
// replicas apply them where they lie. To replication, an actor is two strings whose meaning it does
// not know: the *state*, which is replaced or patched, and the *books*, which are replaced or
// appended to.
#pragma once

#include <cstdint>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/names/actor_view.h"
#include "troupe/runtime/ids.h"

namespace troupe {

// The number of a batch. The version of an actor is the number of the batch that last changed the
// actor. The position of a replica is the number of its last batch. Versions are ordered by epoch,
// then by seq. (0, 0) stands for no batch.
struct Version {
  Epoch epoch = 0;
  uint64_t seq = 0;
  friend auto operator<=>(const Version&, const Version&) = default;
};

// The change of one actor. It borrows all its bytes.
struct ActorUpdate {
  enum class Kind : uint8_t {
    kImage,      // The whole actor.
    kDelta,      // The changes since version `base`, which the receiver must have.
    kTombstone,  // The actor was deleted.
  };
  // Only a delta has other forms than kWhole.
  enum class StateForm : uint8_t { kWhole, kSame, kPatch };  // See state_patch.h.
  enum class BooksForm : uint8_t { kWhole, kAppended };

  ActorView actor;
  Kind kind = Kind::kImage;
  Version version = {};  // The actor's version after this update.
  Version base = {};
  StateForm state_form = StateForm::kWhole;
  std::string_view state = {};
  BooksForm books_form = BooksForm::kWhole;
  std::string_view books = {};
  // How long ago the books were written. This is an age and not a time, because the clocks of two
  // nodes cannot be compared.
  uint32_t age_ms = 0;

  // Removes one update from `in`, whose bytes it borrows. Returns false if `in` is too short.
  bool TakeFrom(std::string_view& in);
  // Returns false if the update is over a limit or of an unknown form, as a peer may have sent it.
  bool IsWellFormed() const;
  size_t encoded_bytes() const;
  template <typename String>  // std::string or RecycledString
  void AppendTo(String& out) const;
};

class Updates {
 public:
  Updates() = default;
  // These two take what ActorUpdate::AppendTo() has written. Copies of the object share the bytes.
  template <typename String>
  explicit Updates(std::shared_ptr<String> bytes) : bytes_(*bytes), owner_(std::move(bytes)) {}
  explicit Updates(std::string bytes)
      : Updates(std::make_shared<const std::string>(std::move(bytes))) {}
  // Returns nothing if `bytes` are malformed or over a limit. The result only borrows them.
  static std::optional<Updates> Check(std::string_view bytes);
  // Borrows `bytes` without a check. Iterating is safe, but may yield malformed updates.
  static Updates Unchecked(std::string_view bytes) {
    Updates updates;
    updates.bytes_ = bytes;
    return updates;
  }
  Updates Owned() const { return owner_ != nullptr ? *this : Updates(std::string(bytes_)); }

  std::string_view bytes() const { return bytes_; }
  bool empty() const { return bytes_.empty(); }
  // Returns at least one part. A part is larger than `bytes_max` only if it has a single update.
  std::vector<Updates> Split(size_t bytes_max) const;

  class Iterator {
   public:
    explicit Iterator(std::string_view bytes) : rest_(bytes) { ++*this; }
    const ActorUpdate& operator*() const { return update_; }
    void operator++() { valid_ = update_.TakeFrom(rest_); }
    bool operator==(std::default_sentinel_t) const { return !valid_; }

   private:
    std::string_view rest_;
    ActorUpdate update_;
    bool valid_;
  };
  Iterator begin() const { return Iterator(bytes_); }
  std::default_sentinel_t end() const { return {}; }

 private:
  std::string_view bytes_;
  std::shared_ptr<const void> owner_;  // Null if the bytes are borrowed.
};

// Returns true if the key is short enough for an actor, or for a row if it is one.
bool IsStorable(ActorView actor);

}  // namespace troupe
