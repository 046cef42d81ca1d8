// RestoredRows: lets a module correct its rows when they are restored from a backup. A module
// derives from it, too, if its rows describe something outside their actor, which a restore does
// not set back.
#pragma once

#include <string>
#include <string_view>

namespace troupe {

class RestoredRows {
 public:
  // Returns the head row that an actor gets in place of the one in the backup. Must be pure,
  // because a restore may be retried. Throws if the row is malformed.
  virtual std::string RestoredHead(std::string_view row) const = 0;

 protected:
  ~RestoredRows() = default;
};

}  // namespace troupe
