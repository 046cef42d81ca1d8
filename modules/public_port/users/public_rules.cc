#include "troupe/public_port/users/public_rules.h"

#define TOML_EXCEPTIONS 0
#include <toml++/toml.h>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/file_lines.h"

namespace troupe {

absl::StatusOr<PublicRules> PublicRules::Of(std::vector<std::string> allow,
                                            const std::vector<std::string>& anonymous,
                                            const RuleNames& names) {
  allow.insert(allow.end(), anonymous.begin(), anonymous.end());
  auto all = Rules::Parse(allow, names, Rules::Scope::kPublic);
  if (!all.ok()) return all.status();
  return PublicRules{*std::move(all), *Rules::Parse(anonymous, names, Rules::Scope::kPublic)};
}

absl::StatusOr<PublicRules> PublicRules::OfToml(const std::string& text, const RuleNames& names) {
  static constexpr char kForm[] = "expected allow = [RULE, ...] or anonymous = [RULE, ...]";
  const auto bad = [](const toml::source_region& place, const std::string& why) {
    return absl::InvalidArgumentError(absl::StrCat("line ", place.begin.line, ": ", why));
  };
  if (const std::string why = WhyTooDeepForToml(text); !why.empty())
    return absl::InvalidArgumentError(why);
  const auto file = toml::parse(text);
  if (!file)
    return bad(file.error().source(), "not TOML: " + std::string(file.error().description()));
  if (file.table().empty()) return absl::InvalidArgumentError(kForm);
  std::vector<std::string> allow, anonymous;
  for (const auto& [key, list] : file.table()) {
    if ((key != "allow" && key != "anonymous") || !list.is_array())
      return bad(list.source(), kForm);
    for (const auto& rule : *list.as_array()) {
      if (!rule.is_string()) return bad(rule.source(), kForm);
      (key == "allow" ? allow : anonymous).push_back(rule.as_string()->get());
    }
  }
  return Of(std::move(allow), anonymous, names);
}

}  // namespace troupe
