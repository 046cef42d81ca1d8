// The actor that has the names of files (files.capnp).
#pragma once

#include <string_view>

#include "absl/status/status.h"
#include "troupe/actors/registry.h"

namespace troupe {

inline constexpr char kStoredFilesKey[] = "all";

void HostStoredFiles(Registry& registry);
// Errors: InvalidArgument, with a message that says what a name must be like.
absl::Status CheckFileName(std::string_view name);

}  // namespace troupe
