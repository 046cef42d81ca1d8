#include "troupe/actors/program_flags.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "absl/strings/str_join.h"
#include "troupe/actors/program/settings.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

[[noreturn]] void RefuseValue(const Setting& setting) {
  const std::string got = setting.info.secret ? "another value" : '"' + setting.value + '"';
  const std::string complaint = absl::StrCat("expected ", setting.info.expected, ", got ", got);
  Throw(Failed(std::string(BadSetting(setting, complaint).message())));
}

}  // namespace

ProgramFlags::Flag& ProgramFlags::Flag::Required() {
  required_ = true;
  return *this;
}

ProgramFlags::Flag& ProgramFlags::Flag::Secret() {
  secret_ = true;
  return *this;
}

ProgramFlags::Flag& ProgramFlags::Flag::Expects(std::string what, std::function<bool()> holds) {
  expected_ = std::move(what);
  holds_ = std::move(holds);
  return *this;
}

ProgramFlags::Flag& ProgramFlags::AddFlag(std::string name, SettingKind kind,
                                          std::string placeholder, std::string fallback,
                                          std::string expected, std::string help, Parse parse) {
  Flag& flag = flags_.emplace_back();
  flag.name_ = std::move(name);
  flag.kind_ = kind;
  flag.placeholder_ = std::move(placeholder);
  flag.fallback_ = std::move(fallback);
  flag.expected_ = std::move(expected);
  flag.help_ = std::move(help);
  flag.parse_ = std::move(parse);
  return flag;
}

ProgramFlags::Flag& ProgramFlags::Add(std::string name, std::string& text, std::string help) {
  return AddFlag(std::move(name), SettingKind::kText, "TEXT", text, "", std::move(help),
                 [&text](const std::string& value) {
                   text = value;
                   return true;
                 });
}

ProgramFlags::Flag& ProgramFlags::Add(std::string name, bool& on, std::string help) {
  return AddFlag(std::move(name), SettingKind::kSwitch, "", on ? "true" : "false", "true or false",
                 std::move(help), [&on](const std::string& value) {
                   on = value == "true";
                   return IsSwitch(value);
                 });
}

ProgramFlags::Flag& ProgramFlags::Add(std::string name, double& number, std::string help) {
  char digits[32];
  const std::string fallback(digits, std::to_chars(digits, digits + sizeof digits, number).ptr);
  return AddFlag(std::move(name), SettingKind::kNumber, "N", fallback, "a number", std::move(help),
                 [&number](const std::string& value) {
                   return absl::SimpleAtod(value, &number) && std::isfinite(number);
                 });
}

ProgramFlags::Flag& ProgramFlags::Add(std::string name, absl::Duration& time, std::string help) {
  return AddFlag(std::move(name), SettingKind::kText, "DURATION", absl::FormatDuration(time),
                 "a time such as 1.5s or 2h", std::move(help),
                 [&time](const std::string& value) { return absl::ParseDuration(value, &time); });
}

ProgramFlags::Flag& ProgramFlags::Add(std::string name, std::vector<std::string>& list,
                                      std::string help) {
  Flag& flag = AddFlag(std::move(name), SettingKind::kList, "ITEM,...", absl::StrJoin(list, ","),
                       "", std::move(help), nullptr);
  flag.list_ = &list;
  return flag;
}

ProgramFlags::Flag& ProgramFlags::Add(std::string name, Parse parse, std::string expected,
                                      std::string help) {
  return AddFlag(std::move(name), SettingKind::kText, "VALUE", "", std::move(expected),
                 std::move(help), std::move(parse));
}

ProgramFlags::Flag& ProgramFlags::AddInteger(std::string name, std::string fallback, int64_t least,
                                             uint64_t most, std::string help, Parse parse) {
  // The limits of a wide type would only distract.
  std::string expected = most <= UINT16_MAX ? absl::StrCat(" from ", least, " to ", most)
                         : least == 0       ? " from 0"
                                            : "";
  return AddFlag(std::move(name), SettingKind::kNumber, "N", std::move(fallback),
                 "a whole number" + expected, std::move(help), std::move(parse));
}

void ProgramFlags::AddTo(std::vector<SettingInfo>& table) const {
  const size_t of_troupe = table.size();
  for (const Flag& flag : flags_) {
    const std::string& name = flag.name_;
    // Any other name could not be told from that of its environment variable.
    if (name.empty() || name.starts_with('-') ||
        name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") != name.npos) {
      Throw(Failed(absl::StrCat("the program has a flag named \"", name,
                                "\"; expected small letters, digits and '-', such as pool-size")));
    }
    if (std::ranges::count(table, name, &SettingInfo::name) > 0 || IsReservedSetting(name)) {
      Throw(Failed(absl::StrCat("the program has a flag --", name,
                                ", but that name is taken: choose another one")));
    }
    const bool shows_default = !flag.secret_ && !flag.required_;
    table.push_back({.name = name,
                     .kind = flag.kind_,
                     .placeholder = flag.placeholder_,
                     .fallback = shows_default ? flag.fallback_ : "",
                     .expected = flag.expected_,
                     .help = flag.help_ + (flag.required_ ? " Required." : ""),
                     .of_program = true,
                     .secret = flag.secret_});
    if (flag.list_ != nullptr && shows_default) table.back().default_items = *flag.list_;
  }
  std::rotate(table.begin(), table.begin() + of_troupe, table.end());  // The help begins with them.
}

void ProgramFlags::Take(const Settings& settings) const {
  for (const Flag& flag : flags_) {
    const Setting& setting = settings.Find(flag.name_);
    if (setting.origin == SettingOrigin::kDefault) continue;
    if (flag.list_ != nullptr) {
      *flag.list_ = setting.items;
    } else if (!flag.parse_(setting.value)) {
      RefuseValue(setting);
    }
  }
}

void ProgramFlags::Check(const Settings& settings) const {
  for (const Flag& flag : flags_) {
    const Setting& setting = settings.Find(flag.name_);
    if (flag.required_ && setting.origin == SettingOrigin::kDefault) {
      Throw(Failed(absl::StrCat(flag.name_, " is required: set the flag --", flag.name_, ", or ",
                                EnvironmentNameOf(flag.name_))));
    }
    if (flag.holds_ != nullptr && !flag.holds_()) RefuseValue(setting);
  }
}

}  // namespace troupe
