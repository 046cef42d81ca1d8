// SavedState: the encoded state of an active actor, as it was after its last turn.
//
// The actor shares the bytes of a large state with the primary's store, which must keep them as
// they were after the last batch (docs/protocol.md P3.9). So a small change is kept as a patch
// beside these bytes, the *base*. The next batch takes the patch, and the store applies it in
// place.
//
// Not thread-safe, not even its const functions.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "troupe/actors/replication/state_patch.h"
#include "troupe/actors/state/row_changes.h"

namespace troupe {

struct StateEdit {
  std::string patch = {};    // From the base to the state. Empty if they are equal.
  size_t garbage_bytes = 0;  // Those bytes of the state that no pointer leads to.
};

class SavedState {
 public:
  size_t size() const { return SizeWith(patch()); }
  bool empty() const { return base_->empty(); }  // The actor has no state yet.
  // Never returns null. Takes time for a copy if there is a patch.
  const Row& bytes() const {
    if (!patch().empty()) PatchState(TakePatch(), base_);
    return base_;
  }

  // `bytes` must not be null.
  void Set(Row bytes) {
    edits_ = nullptr;
    base_ = std::move(bytes);
  }
  void Set(std::string_view bytes) {
    edits_ = nullptr;
    Overwrite(base_, bytes);
  }

  // ---- Edits

  const Row& base() const { return base_; }
  std::string_view patch() const { return edits_ == nullptr ? std::string_view() : edits_->patch; }
  size_t SizeWith(std::string_view patch) const {
    return patch.empty() ? base_->size() : SizeAfterPatch(patch);
  }
  // Set() forgets the garbage. The three functions after SetGarbage() need it.
  bool knows_garbage() const { return edits_ != nullptr; }
  void SetGarbage(size_t bytes) { edits_ = std::make_unique<Edits>(Edits{{{}, bytes}, bytes}); }
  size_t garbage_bytes() const { return edits_->garbage_bytes; }
  size_t base_garbage_bytes() const { return edits_->base_garbage_bytes; }
  void Edit(StateEdit edit) { static_cast<StateEdit&>(*edits_) = std::move(edit); }

  // Lets go of the base, so that its other holder can patch it in place, and returns the patch.
  // Call nothing else until SetPatched() has got the result.
  std::string HandOverPatch() {
    base_ = nullptr;
    return TakePatch();
  }
  void SetPatched(Row bytes) { base_ = std::move(bytes); }

 private:
  struct Edits : StateEdit {
    size_t base_garbage_bytes = 0;
  };

  std::string TakePatch() const {
    edits_->base_garbage_bytes = edits_->garbage_bytes;
    return std::exchange(edits_->patch, {});
  }

  mutable Row base_ = std::make_shared<const std::string>();
  std::unique_ptr<Edits> edits_;
};

}  // namespace troupe
