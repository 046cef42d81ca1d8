// The anonymous users of a public port are one principal, so a retry is known from any address. But
// each address belongs to a group, which has AnswerQuotas of its own.
#pragma once

#include <cstddef>

namespace troupe {

inline constexpr char kAnonymousGroup[] = "troupe-anonymous-group";  // In the metadata: its number.
// So few that all of them together leave most of the room that AnswerQuotas gives out in small
// shares.
inline constexpr size_t kAnonymousGroups = 64;

}  // namespace troupe
