#include "troupe/actors/program/settings.h"

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "kj/debug.h"
#include "troupe/runtime/flags.h"
#include "troupe/runtime/json_text.h"

namespace troupe {
namespace {

constexpr std::string_view kPrefix = "TROUPE_";

std::string NameOfEnvironment(std::string_view variable) {
  std::string out;
  for (char c : variable.substr(kPrefix.size())) {
    out += c == '_' ? '-' : static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  }
  return out;
}

std::vector<std::string> Split(const std::string& list) {
  std::vector<std::string> items;
  size_t begin = 0;
  while (begin <= list.size()) {
    const size_t end = std::min(list.find(',', begin), list.size());
    std::string item = list.substr(begin, end - begin);
    item.erase(0, item.find_first_not_of(' '));
    item.erase(item.find_last_not_of(' ') + 1);
    if (!item.empty()) items.push_back(std::move(item));
    begin = end + 1;
  }
  return items;
}

// TOML would refuse "007" and ".5", and an integer beyond 63 bits. A text is read as a number, too.
bool IsTomlNumber(std::string_view text) {
  if (text.starts_with('-')) text.remove_prefix(1);
  const size_t point = std::min(text.find('.'), text.size());
  const auto is_digits = [](std::string_view part) {
    return !part.empty() && part.find_first_not_of("0123456789") == part.npos;
  };
  return is_digits(text.substr(0, point)) && point <= 18 && (point == 1 || text[0] != '0') &&
         (point == text.size() || is_digits(text.substr(point + 1)));
}

// TOML has all the escapes that a string of JSON uses.
std::string AsToml(const Setting& setting) {
  switch (setting.info.kind) {
    case SettingKind::kSwitch:
      return setting.value;
    case SettingKind::kNumber:
      return IsTomlNumber(setting.value) ? setting.value : QuotedJson(setting.value);
    case SettingKind::kText:
      return QuotedJson(setting.value);
    case SettingKind::kList:
      break;
  }
  std::string out;
  for (const auto& item : setting.items)
    absl::StrAppend(&out, out.empty() ? "" : ", ", QuotedJson(item));
  return absl::StrCat("[", out, "]");
}

using TakeSetting = std::function<absl::Status(const std::string& name, const std::string& value)>;

// Returns one flag for each setting, which passes its value to `take`.
Flags FlagsOfSettings(const std::vector<Setting>& settings, const TakeSetting& take) {
  Flags flags;
  for (const auto& setting : settings) {
    const SettingInfo& info = setting.info;
    flags.Add({info.name, info.placeholder, info.fallback, info.expected, info.help},
              [take, name = info.name](const std::string& value) { return take(name, value); });
  }
  return flags;
}

// Builds the command-line parser. Beside the settings, it has --print-config, which sets `print`.
Flags ParserOf(const std::vector<Setting>& settings, const TakeSetting& take, bool& print) {
  Flags flags = FlagsOfSettings(settings, take);
  flags.Switch("print-config", print, "Prints every setting and where it comes from, then exits.");
  flags.Switch("version", print, "Prints the version of troupe, then exits.");
  flags.Words("expected a flag such as --listen, got", [](const std::string&) { return false; });
  return flags;
}

// Returns true for a variable that Kubernetes sets in all containers for a service. For a service
// named troupe these are TROUPE_SERVICE_HOST, TROUPE_PORT_7100_TCP_ADDR and the like.
bool IsServiceLink(const std::string& variable) {
  const size_t port = variable.rfind("_PORT_");
  return variable.find("_SERVICE_HOST") != variable.npos ||
         variable.find("_SERVICE_PORT") != variable.npos || variable.ends_with("_PORT") ||
         (port != variable.npos && std::isdigit(static_cast<unsigned char>(variable[port + 6])));
}

}  // namespace

std::string EnvironmentNameOf(const std::string& name) {
  std::string out(kPrefix);
  for (char c : name) {
    out += c == '-' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  }
  return out;
}

bool IsReservedSetting(const std::string& name) {
  return name == "help" || name == "version" || name == "print-config" || name == "nodes";
}

absl::Status BadSetting(const Setting& setting, const std::string& complaint) {
  return absl::InvalidArgumentError(
      absl::StrCat(setting.info.name, ": ", complaint, " (", setting.where, ")"));
}

Settings::Settings(const std::vector<SettingInfo>& table) {
  for (const auto& info : table) {
    Setting setting;
    setting.info = info;
    setting.value = info.fallback;
    if (info.kind == SettingKind::kList)
      setting.items = info.default_items.empty() ? Split(info.fallback) : info.default_items;
    settings_.push_back(std::move(setting));
  }
}

absl::StatusOr<Settings> Settings::Read(const std::vector<SettingInfo>& table,
                                        const SettingSources& sources) {
  Settings settings(table);
  if (AsksForHelp(sources.arguments)) {
    settings.request_ = Request::kHelp;
    return settings;
  }
  if (std::ranges::count(sources.arguments, "--version") > 0) {
    settings.request_ = Request::kVersion;
    return settings;
  }
  // Read the source with the highest precedence first, because Set() keeps a value that is already
  // set.
  if (auto taken = settings.TakeFlags(sources.arguments); !taken.ok()) return taken;
  if (auto taken = settings.TakeEnvironment(sources.environment); !taken.ok()) return taken;
  if (sources.parse_file == nullptr) return settings;
  const Setting& config = settings.Find("config");
  if (config.value.empty()) return settings;
  auto text = sources.read_file(config.value);
  if (!text.ok()) {
    absl::Status bad = BadSetting(config, std::string(text.status().message()));
    return absl::IsUnavailable(text.status()) ? absl::UnavailableError(bad.message()) : bad;
  }
  auto entries = sources.parse_file(*text, config.value);
  if (!entries.ok()) return entries.status();
  if (auto taken = settings.TakeFile(*std::move(entries), config.value); !taken.ok()) return taken;
  return settings;
}

size_t Settings::CountArguments(const std::vector<SettingInfo>& table,
                                const std::vector<std::string>& arguments, size_t at) {
  if (arguments[at] == "--print-config") return 1;
  const Flags flags = FlagsOfSettings(Settings(table).settings_, nullptr);
  return std::min(flags.CountArguments(arguments[at]), arguments.size() - at);
}

absl::Status Settings::TakeFlags(const std::vector<std::string>& arguments) {
  auto take = [this](const std::string& name, std::string value) {
    Setting& setting = *Look(name);
    if (setting.origin == SettingOrigin::kFlag) {  // The flag was given before.
      if (setting.info.kind == SettingKind::kList && !setting.value.empty()) {
        value = absl::StrCat(setting.value, ",", value);
      }
      setting.origin = SettingOrigin::kDefault;
    }
    return Set(setting, std::move(value), SettingOrigin::kFlag, absl::StrCat("flag --", name));
  };
  bool print = false;
  absl::Status taken = ParserOf(settings_, take, print).Read(arguments);
  if (print) request_ = Request::kPrint;
  return taken;
}

absl::Status Settings::TakeEnvironment(const std::vector<std::string>& environment) {
  for (const auto& entry : environment) {
    if (entry.rfind(kPrefix, 0) != 0) continue;
    const size_t equals = std::min(entry.find('='), entry.size());
    const std::string variable = entry.substr(0, equals);
    const std::string name = NameOfEnvironment(variable);
    Setting* setting = Look(name);
    // TROUPE_NODES is for the command `troupe`, which may run in the same shell or container.
    if (setting == nullptr && (IsServiceLink(variable) || variable == "TROUPE_NODES")) continue;
    // The program may well have a flag --smtp-port, while there is a service named troupe-smtp.
    if (IsServiceLink(variable) && entry.compare(equals, 7, "=tcp://") == 0) continue;
    if (setting == nullptr || EnvironmentNameOf(name) != variable) {
      return absl::InvalidArgumentError(absl::StrCat("unknown environment variable ", variable,
                                                     "; the nearest known is ",
                                                     EnvironmentNameOf(Nearest(name))));
    }
    std::string value = equals < entry.size() ? entry.substr(equals + 1) : "";
    auto set = Set(*setting, std::move(value), SettingOrigin::kEnvironment, variable);
    if (!set.ok()) return set;
  }
  return absl::OkStatus();
}

absl::Status Settings::TakeFile(std::vector<FileSetting> entries, const std::string& path) {
  for (auto& entry : entries) {
    const std::string where = absl::StrCat(path, " line ", entry.line);
    Setting* setting = Look(entry.key);
    if (setting == nullptr) {
      return absl::InvalidArgumentError(absl::StrCat(where, ": unknown key \"", entry.key,
                                                     "\"; the nearest known is \"",
                                                     Nearest(entry.key), "\""));
    }
    if (entry.key == "config") {
      // Ignore the key "config" in a settings file. It appears in files written by --print-config,
      // where it only names the settings file of that earlier run.
      continue;
    }
    auto set =
        Set(*setting, std::move(entry.value), SettingOrigin::kFile, where, std::move(entry.items));
    if (!set.ok()) return set;
  }
  return absl::OkStatus();
}

// Sets a value, unless a source with higher precedence has already set one. Checks the value even
// if it is not used. Otherwise, a mistake in it would only be noticed later.
absl::Status Settings::Set(Setting& setting, std::string value, SettingOrigin origin,
                           std::string where, std::optional<std::vector<std::string>> items) {
  Setting wanted = setting;
  wanted.value = std::move(value);
  wanted.origin = origin;
  wanted.where = std::move(where);
  if (wanted.info.kind == SettingKind::kSwitch) {
    if (wanted.value == "1" || wanted.value == "yes" || wanted.value == "on") wanted.value = "true";
    if (wanted.value == "0" || wanted.value == "no" || wanted.value == "off")
      wanted.value = "false";
  }
  const bool is_list = wanted.info.kind == SettingKind::kList;
  if (is_list) wanted.items = items ? *std::move(items) : Split(wanted.value);
  for (const auto& item : is_list ? wanted.items : std::vector{wanted.value}) {
    if (wanted.info.valid == nullptr || wanted.info.valid(item)) continue;
    return BadSetting(wanted,
                      absl::StrCat("expected ", wanted.info.expected, ", got \"", item, "\""));
  }
  if (setting.origin == SettingOrigin::kDefault) setting = std::move(wanted);
  return absl::OkStatus();
}

Setting* Settings::Look(std::string_view name) {
  for (auto& setting : settings_) {
    if (setting.info.name == name) return &setting;
  }
  return nullptr;
}

std::string Settings::Nearest(std::string_view name) const {
  std::vector<std::string> known;
  for (const auto& setting : settings_) known.push_back(setting.info.name);
  return NearestWord(name, known);
}

const Setting& Settings::Find(std::string_view name) const {
  for (const auto& setting : settings_) {
    if (setting.info.name == name) return setting;
  }
  KJ_FAIL_REQUIRE("no such setting", std::string(name).c_str());
}

double Settings::Number(std::string_view name) const {
  double number = 0;
  (void)absl::SimpleAtod(Text(name), &number);  // Set() has checked the value.
  return number;
}

std::vector<std::string> Settings::List(std::string_view name) const { return Find(name).items; }

std::string Settings::Print() const {
  std::string out;
  for (const auto& setting : settings_) {
    std::string line = absl::StrCat(setting.info.name, " = ", AsToml(setting));
    // The output is a settings file, which must set neither a wrong value nor an empty one.
    if (setting.info.secret) {
      line = absl::StrCat("# ", setting.info.name, " is secret");
    } else if (setting.info.of_program && setting.origin == SettingOrigin::kDefault &&
               setting.value.empty()) {
      line = absl::StrCat("# ", setting.info.name, " is not set");
    }
    if (line.size() < 40) line.resize(40, ' ');
    absl::StrAppend(&out, line, "  # ", setting.where, "\n");
  }
  return out;
}

std::string Settings::Help(std::string_view program) const {
  std::string out = absl::StrCat("usage: ", std::string(program), " [--SETTING VALUE]...\n\n");
  const bool has_file = std::ranges::any_of(
      settings_, [](const Setting& setting) { return setting.info.name == "config"; });
  absl::StrAppend(&out,
                  "A setting is taken from its flag (--data-dir X), else from the environment "
                  "(TROUPE_DATA_DIR=X),\n",
                  has_file ? "else from the file that --config names (data-dir = \"X\"), " : "",
                  "else it has its default, in brackets.\n\n");
  bool print = false;
  return out + ParserOf(settings_, nullptr, print).Help();
}

}  // namespace troupe
