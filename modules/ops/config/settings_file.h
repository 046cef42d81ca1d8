// ReadSettingsFile: turns the text of a TOML file of settings into a flat list.
//
// The caller reads the file. Errors: InvalidArgument, which names the file and the line.
//
// Source of the format: TOML 1.0, toml.io. Settings use only keys, text, numbers, switches and
// lists.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "troupe/actors/program/settings.h"

namespace troupe {

// Returns the settings in the order of the file. `path` is used in error messages.
absl::StatusOr<std::vector<FileSetting>> ReadSettingsFile(const std::string& text,
                                                          const std::string& path);

}  // namespace troupe
