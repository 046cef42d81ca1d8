#include "troupe/ops/config/settings_file.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>

#define TOML_EXCEPTIONS 0
#include <toml++/toml.h>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

std::string PlaceInFile(const std::string& path, const toml::source_region& source) {
  return absl::StrCat(path, " line ", source.begin.line);
}

// Returns the value as text. Returns nothing for a value that no setting can have, such as a table
// or a date.
std::optional<std::string> TextOf(const toml::node& node) {
  if (const auto* text = node.as_string()) return text->get();
  if (const auto* number = node.as_integer()) return absl::StrCat(number->get());
  if (const auto* on = node.as_boolean()) return std::string(on->get() ? "true" : "false");
  if (const auto* number = node.as_floating_point()) {
    // Without an exponent, so that 1e5 also fits a setting that is an integer.
    std::array<char, 400> text{};  // The longest double has 327 characters in this form.
    const auto end =
        std::to_chars(text.begin(), text.end(), number->get(), std::chars_format::fixed);
    return std::string(text.begin(), end.ptr);
  }
  return std::nullopt;
}

std::optional<std::string> ValueOf(const toml::node& node) {
  const auto* list = node.as_array();
  if (list == nullptr) return TextOf(node);
  std::string joined;
  for (const auto& item : *list) {
    auto text = TextOf(item);
    if (!text) return std::nullopt;
    absl::StrAppend(&joined, joined.empty() ? "" : ",", *text);
  }
  return joined;
}

}  // namespace

absl::StatusOr<std::vector<FileSetting>> ReadSettingsFile(const std::string& text,
                                                          const std::string& path) {
  auto parsed = toml::parse(text, path);
  if (!parsed) {
    return absl::InvalidArgumentError(
        absl::StrCat(PlaceInFile(path, parsed.error().source()),
                     ": not TOML: ", std::string(parsed.error().description())));
  }
  std::vector<FileSetting> settings;
  for (const auto& [key, node] : parsed.table()) {
    auto value = ValueOf(node);
    if (!value) {
      return absl::InvalidArgumentError(absl::StrCat(
          PlaceInFile(path, node.source()),
          ": expected text, a number, true, false or a list for \"", std::string(key.str()),
          "\", got ", node.is_table() ? "a table" : "something else"));
    }
    settings.push_back({std::string(key.str()), std::move(*value), node.source().begin.line});
  }
  std::sort(settings.begin(), settings.end(),
            [](const auto& a, const auto& b) { return a.line < b.line; });
  return settings;
}

}  // namespace troupe
