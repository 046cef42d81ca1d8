// The groups into which a public port divides its anonymous users.
//
// All anonymous users are one principal (principal.h), so that a retry is recognized even if it
// comes from another address. But they do not share one answer quota, or one of them could use it
// up for all. Each address belongs to a group, and each group has its own account in AnswerQuotas.
#pragma once

#include <cstddef>

namespace troupe {

// The key in a call's metadata whose value is the number of the group.
inline constexpr char kAnonymousGroup[] = "troupe-anonymous-group";
// There are so few groups that even all of them together leave most of the room that AnswerQuotas
// gives out in small shares.
inline constexpr size_t kAnonymousGroups = 64;

}  // namespace troupe
