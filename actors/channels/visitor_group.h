// The visitors of a public port are one principal, so a repeat is known from any address. But each
// address belongs to a group, which has Quotas of its own.
#pragma once

#include <cstddef>

namespace troupe {

inline constexpr char kVisitorGroup[] = "troupe-visitor-group";  // In the metadata: its number.
// So few that all of them together leave most of the room that Quotas gives out in small shares.
inline constexpr size_t kVisitorGroups = 64;

}  // namespace troupe
