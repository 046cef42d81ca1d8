// ProgramFlags: the flags that a program has beside those of troupe.
//
//   struct Config {
//     std::string database;
//     int connections = 8;
//
//     void AddFlags(troupe::ProgramFlags& flags) {
//       flags.Add("database", database, "The URL of the database.").Required().Secret();
//       flags.Add("connections", connections, "The size of the pool.")
//           .Expects("a number from 1 to 99", [this] { return connections > 0 && connections < 100;
//           });
//     }
//   };
//   return troupe::Main(argc, argv).ProvideFlags<Config>().Host<OrderActor>().Run();
//
// They work like troupe's own settings. The flag --connections takes precedence over the
// environment variable TROUPE_CONNECTIONS, that over the key `connections` in the file of --config,
// and that over the value which the variable has at first. --help and --print-config list them. See
// docs/guide/providing.md.
#pragma once

#include <concepts>
#include <cstdint>
#include <deque>
#include <functional>
#include <limits>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"

namespace troupe {

class Settings;
struct SettingInfo;
enum class SettingKind : uint8_t;

class ProgramFlags {
 public:
  // Stores a value. Returns false if it is not valid.
  using Parse = std::function<bool(const std::string& value)>;

  class Flag {
   public:
    // The node does not start unless the flag is set in one of the three ways.
    Flag& Required();
    // --help, --print-config and error messages do not show the value.
    Flag& Secret();
    // The node does not start unless `holds` returns true once all flags are set. `what` describes
    // the valid values, for the help and for that error.
    Flag& Expects(std::string what, std::function<bool()> holds);

   private:
    friend class ProgramFlags;
    std::string name_, placeholder_, fallback_, expected_, help_;
    SettingKind kind_{};
    Parse parse_;
    std::vector<std::string>* list_ = nullptr;  // Set for a list, which needs no `parse_`.
    std::function<bool()> holds_;
    bool required_ = false, secret_ = false;
  };

  // Each of these adds a flag that sets a variable. `name` has small letters, digits and '-'.
  Flag& Add(std::string name, std::string& text, std::string help);
  Flag& Add(std::string name, bool& on, std::string help);  // --name alone means --name=true.
  Flag& Add(std::string name, double& number, std::string help);
  Flag& Add(std::string name, absl::Duration& time, std::string help);  // Such as 1.5s or 2h.
  // Commas separate the items, and a repeated flag adds more.
  Flag& Add(std::string name, std::vector<std::string>& list, std::string help);
  template <std::integral Integer>
  Flag& Add(std::string name, Integer& number, std::string help) {
    using Wide = std::conditional_t<std::is_signed_v<Integer>, int64_t, uint64_t>;
    return AddInteger(std::move(name), absl::StrCat(Wide{number}),
                      Wide{std::numeric_limits<Integer>::min()},
                      Wide{std::numeric_limits<Integer>::max()}, std::move(help),
                      [&number](const std::string& text) {
                        Wide value = 0;
                        if (!absl::SimpleAtoi(text, &value)) return false;
                        number = static_cast<Integer>(value);
                        return number == value;
                      });
  }
  // Adds a flag of any other type, such as an enum. `parse` is called only if the flag is set.
  // `expected` describes the valid values.
  Flag& Add(std::string name, Parse parse, std::string expected, std::string help);

 private:
  friend class Main;
  Flag& AddInteger(std::string name, std::string fallback, int64_t least, uint64_t most,
                   std::string help, Parse parse);
  Flag& AddFlag(std::string name, SettingKind kind, std::string placeholder, std::string fallback,
                std::string expected, std::string help, Parse parse);

  // These three throw an error that names the flag.
  void AddTo(std::vector<SettingInfo>& table) const;
  void Take(const Settings& settings) const;  // Sets the variables.
  void Check(const Settings& settings) const;

  std::deque<Flag> flags_;  // A deque keeps the results of Add() valid.
};

}  // namespace troupe
