// StateEditor: saves a large `state_` by editing its saved bytes, so that a turn costs one
// comparison and a small patch (docs/protocol.md P3.3).
//
// The saved state always is an ordinary Cap'n Proto message, with its table of refs. The editor
// accepts any such message, and changes it in these ways:
//
// - A number, or a text that takes as many words as before, is overwritten.
// - A long list or text is alone in its segment, and the pointers of its items are far pointers,
//   which do not depend on their own place. So items are inserted and removed by moving the others.
// - Any other value that changes its size is appended. The old one is overwritten with zeros, so
//   that nothing erased is left in the bytes, and becomes *garbage*.
//
// So equal states need not have equal bytes. Not thread-safe. Belongs to one actor object.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "troupe/actors/replication/saved_state.h"
#include "troupe/actors/stored_form.h"

namespace troupe {

// A smaller state is encoded and copied faster than it is patched.
inline constexpr size_t kEditedStateBytesMin = 1 << 10;

class StateEditor {
 public:
  // Called once in each turn. Returns false if the state's Write() should save it this time. After
  // Edit() has failed in several turns in a row, it is tried ever more rarely, down to twice in 64.
  bool TakesTurn();

  // Returns the edit that makes `saved` equal to `state`. Returns nothing if the state should be
  // encoded whole, because much has changed, a quarter would be garbage, or a limit is near.
  // `saved` must be aligned to a word, and `garbage_bytes` be its GarbageIn().
  std::optional<StateEdit> Edit(form::Part state, uint32_t state_version, std::string_view saved,
                                size_t garbage_bytes);

  // Encodes the whole state in a layout that suits Edit(). `expected_bytes` is a guess of its size.
  // Returns nothing if only the state's Write() can encode it, or can tell whether it is over a
  // limit. The editor has then given up for good, so that no later turn does its work twice.
  std::optional<std::string> Encode(form::Part state, uint32_t state_version,
                                    size_t expected_bytes);

 private:
  std::map<const void*, form::Trail> trails_;  // By the address of their map.
  uint32_t turns_without_edit_ = 0;
  bool has_given_up_ = false;
};

// Returns how many bytes of a saved state no pointer leads to, or 0 if it is malformed.
size_t GarbageIn(std::string_view saved);

}  // namespace troupe
