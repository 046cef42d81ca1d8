// ChildKey: the key by which a ref names a child, which is a helper object of an actor
// (child_objects.h).
//
// Plain values; pure. The key is a reserved prefix and the child's name. Only the parent actor's
// object and its children can use the key. No shard contains such a key, and users cannot choose
// one.
#pragma once

#include <string>
#include <string_view>

namespace troupe {

std::string ChildKey(std::string_view name);

// Returns true if the key begins with the reserved prefix.
bool IsChildKey(std::string_view key);

std::string_view NameOfChildKey(std::string_view key);  // `key` must be a child key.

}  // namespace troupe
