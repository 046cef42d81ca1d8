#include "troupe/ops/config/settings_file.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>

#define TOML_EXCEPTIONS 0
#include <toml++/toml.h>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/runtime/file_lines.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

std::string PlaceInFile(const std::string& path, const toml::source_region& source) {
  return absl::StrCat(path, " line ", source.begin.line);
}

// Returns a number such as 1.10 as the file spells it, or nothing if it has an exponent or the
// like.
std::optional<std::string> DigitsOf(const toml::source_region& source, std::string_view file) {
  if (file.starts_with("\xef\xbb\xbf")) file.remove_prefix(3);
  for (uint32_t line = 1; line < source.begin.line; ++line) file.remove_prefix(file.find('\n') + 1);
  for (uint32_t column = 1; column < source.begin.column && !file.empty(); ++column)
    file.remove_prefix(Utf8Character::FirstOf(file).bytes);
  const std::string_view digits = file.substr(0, file.find_first_of(" \t\r\n,]#"));
  if (digits.empty() || digits.find_first_not_of("-.0123456789") != digits.npos)
    return std::nullopt;
  return std::string(digits);
}

// Returns the value as text. Returns nothing for a value that no setting can have, such as a table
// or a date.
std::optional<std::string> TextOf(const toml::node& node, std::string_view file) {
  if (const auto* text = node.as_string()) return text->get();
  if (const auto* number = node.as_integer()) return absl::StrCat(number->get());
  if (const auto* on = node.as_boolean()) return std::string(on->get() ? "true" : "false");
  if (const auto* number = node.as_floating_point()) {
    if (auto digits = DigitsOf(node.source(), file); digits && !digits->ends_with(".0"))
      return digits;
    // Without an exponent, so that 1e5 also fits a setting that is an integer.
    std::array<char, 400> text{};  // The longest double has 327 characters in this form.
    const auto end =
        std::to_chars(text.begin(), text.end(), number->get(), std::chars_format::fixed);
    return std::string(text.begin(), end.ptr);
  }
  return std::nullopt;
}

std::optional<FileSetting> SettingOf(const toml::node& node, std::string_view file) {
  const auto* list = node.as_array();
  if (list == nullptr) {
    const auto text = TextOf(node, file);
    return text ? std::optional(FileSetting{"", *text}) : std::nullopt;
  }
  std::vector<std::string> items;
  for (const auto& item : *list) {
    auto text = TextOf(item, file);
    if (!text) return std::nullopt;
    items.push_back(*std::move(text));
  }
  return FileSetting{"", absl::StrJoin(items, ","), 0, items};
}

}  // namespace

absl::StatusOr<std::vector<FileSetting>> ReadSettingsFile(const std::string& text,
                                                          const std::string& path) {
  if (const std::string why = WhyTooDeepForToml(text); !why.empty())
    return absl::InvalidArgumentError(absl::StrCat(path, " ", why));
  auto parsed = toml::parse(text, path);
  if (!parsed) {
    return absl::InvalidArgumentError(
        absl::StrCat(PlaceInFile(path, parsed.error().source()),
                     ": not TOML: ", std::string(parsed.error().description())));
  }
  std::vector<FileSetting> settings;
  for (const auto& [key, node] : parsed.table()) {
    auto value = SettingOf(node, text);
    if (!value) {
      return absl::InvalidArgumentError(absl::StrCat(
          PlaceInFile(path, node.source()),
          ": expected text, a number, true, false or a list for \"", std::string(key.str()),
          "\", got ", node.is_table() ? "a table" : "something else"));
    }
    value->key = key.str();
    value->line = node.source().begin.line;
    settings.push_back(*std::move(value));
  }
  std::sort(settings.begin(), settings.end(),
            [](const auto& a, const auto& b) { return a.line < b.line; });
  return settings;
}

}  // namespace troupe
