// CopyIntoPostgres(): the CopyTarget of troupe-postgres (modules/sql/README.md S8).
#pragma once

#include <memory>
#include <string>

#include "copy_target.h"

namespace troupe {

// Throws FAILED if the URL is malformed. Connects later.
std::unique_ptr<CopyTarget> CopyIntoPostgres(std::string url);

}  // namespace troupe
