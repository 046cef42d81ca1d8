// NamedKey: the key of a topic or a group. The key is made of the name and the language, which is
// the interface of the subscribers or members. So topics with different languages can have the same
// name.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace troupe {

// The longest name of a topic or group, in bytes. This is less than kKeyBytesMax, because the key
// of the topic or group has other parts, too.
inline constexpr size_t kNamedKeyNameMax = 900;

// Returns the key of the topic or group `name`. `language` is the id of the interface of its
// subscribers or members. `what` is "topic" or "group", for the error text. Throws FAILED if the
// name is empty or too long.
std::string NamedKey(std::string_view what, std::string_view name, uint64_t language);
// Returns the name that the key contains.
std::string_view NameInKey(std::string_view key);
uint64_t LanguageInKey(std::string_view key);  // 0 if the key has none.

}  // namespace troupe
