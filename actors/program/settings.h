// Settings: named values that an operator can set by a flag, by an environment variable or in a
// file.
//
// Pure: all input is passed in as SettingSources. A flag takes precedence over the environment, the
// environment over the file, and the file over the default. Unknown settings and invalid values are
// errors. The settings of a node are in node_settings.h.
//
// Errors: InvalidArgument, or Unavailable if the file cannot be read. The error message names the
// setting and the place where it was set, and says which value was expected and which was found.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace troupe {

enum class SettingKind : uint8_t {
  kText,
  kNumber,
  kList,    // Items separated by commas. A repeated flag adds more items.
  kSwitch,  // "true" or "false". A flag without a value means true.
};

inline bool IsSwitch(const std::string& value) { return value == "true" || value == "false"; }

// One row of the table of settings.
struct SettingInfo {
  // For example "data-dir". Then the flag is --data-dir, the environment variable is
  // TROUPE_DATA_DIR, and the key in a file is data-dir.
  std::string name;
  SettingKind kind = SettingKind::kText;
  std::string placeholder;  // Shown in the help for the value, such as "PATH". Empty for a switch.
  std::string fallback;     // The default.
  std::string expected;     // Describes valid values, for the help and for errors.
  std::string help;
  // Checks the value, or each item of a list. Null if any value is valid.
  bool (*valid)(const std::string& value) = nullptr;
  bool of_program = false;                      // It comes from the application's ProgramFlags.
  bool secret = false;                          // Its value is never shown.
  std::vector<std::string> default_items = {};  // Of a list, in place of `fallback`.
};

std::string EnvironmentNameOf(const std::string& name);  // Such as TROUPE_DATA_DIR for data-dir.
// Returns true for the names that mean something although they are in no table, such as "help".
bool IsReservedSetting(const std::string& name);

enum class SettingOrigin : uint8_t { kDefault, kFile, kEnvironment, kFlag };

// A setting with the value that it has now.
struct Setting {
  SettingInfo info;
  std::string value;
  SettingOrigin origin = SettingOrigin::kDefault;
  // Where the value was set: "flag --listen", "TROUPE_LISTEN" or "a.toml line 3".
  std::string where = "default";
  std::vector<std::string> items = {};  // Of a list. One from a file may contain commas.
};

struct FileSetting {
  std::string key;
  std::string value;  // In the format of a flag. Commas separate the items of a list.
  unsigned line = 0;
  std::optional<std::vector<std::string>> items = std::nullopt;  // Set if it is written as a list.
};

struct SettingSources {
  std::vector<std::string> arguments;  // The command line, without the program's name.
  // The environment variables, as "NAME=value". Only names that begin with TROUPE_ are used.
  std::vector<std::string> environment;
  // Returns the whole text of a file, or an error that says why it cannot be read.
  std::function<absl::StatusOr<std::string>(const std::string& path)> read_file;
  // Parses the file that the setting "config" names. Null if there is no such setting.
  std::function<absl::StatusOr<std::vector<FileSetting>>(const std::string& text,
                                                         const std::string& path)>
      parse_file = nullptr;
};

class Settings {
 public:
  // What the program should do. kRun: run normally. kHelp: print the help (--help). kPrint: print
  // the settings (--print-config). kVersion: print the version (--version).
  enum class Request : uint8_t { kRun, kHelp, kPrint, kVersion };

  // Reads the settings in `table` from `sources`. If --help or --version is given, nothing
  // else is read or checked.
  static absl::StatusOr<Settings> Read(const std::vector<SettingInfo>& table,
                                       const SettingSources& sources);

  // Returns how many arguments from `at` on set a setting of `table`: 0, 1, or 2 for a flag that
  // is followed by its value.
  static size_t CountArguments(const std::vector<SettingInfo>& table,
                               const std::vector<std::string>& arguments, size_t at);

  Request request() const { return request_; }
  const std::vector<Setting>& all() const { return settings_; }

  // `name` must be in the table.
  const Setting& Find(std::string_view name) const;
  const std::string& Text(std::string_view name) const { return Find(name).value; }
  bool On(std::string_view name) const { return Find(name).value == "true"; }
  double Number(std::string_view name) const;
  std::vector<std::string> List(std::string_view name) const;

  // Returns all settings with their values, in the format of a settings file (--config). A comment
  // behind each value says where it was set.
  std::string Print() const;
  // Returns the help text: all settings, with units and defaults.
  std::string Help(std::string_view program) const;

 private:
  explicit Settings(const std::vector<SettingInfo>& table);
  absl::Status TakeFlags(const std::vector<std::string>& arguments);
  absl::Status TakeEnvironment(const std::vector<std::string>& environment);
  absl::Status TakeFile(std::vector<FileSetting> entries, const std::string& path);
  absl::Status Set(Setting& setting, std::string value, SettingOrigin origin, std::string where,
                   std::optional<std::vector<std::string>> items = std::nullopt);
  Setting* Look(std::string_view name);
  // Returns the known name that is most like the unknown name `name`.
  std::string Nearest(std::string_view name) const;

  Request request_ = Request::kRun;
  std::vector<Setting> settings_;
};

// Returns an error for a setting whose value is well-formed, but cannot be used, for example
// because it contradicts another setting. The error message is `complaint` and the place where the
// setting was set.
absl::Status BadSetting(const Setting& setting, const std::string& complaint);

}  // namespace troupe
