// StoredIdentity: the record "identity" of the data directory. control.capnp explains the fields.
#pragma once

#include <string>
#include <vector>

#include "troupe/runtime/ids.h"

namespace troupe {

// Each process of this node adds its nonce (a random id) to a list in the data directory. The list
// keeps only this many of the newest nonces. If the cluster map names a process that is no longer
// in the list, this node treats its data directory as a copy.
inline constexpr size_t kNoncesMax = 1024;

struct StoredIdentity {
  Id128 storage;
  std::string node;
  std::vector<Id128> nonces;
  uint64_t birth = 0;
  Id128 copy_of;
};

}  // namespace troupe
