// Flags: the command line of a program. Each flag is declared together with the variable that it
// sets.
//
//   int nodes = 3;
//   bool json = false;
//   Flags flags;
//   flags.Number("nodes", nodes, {1, 9}, "Processes of the cluster.");
//   flags.Switch("json", json, "Prints one JSON object.");
//   const std::string help = "usage: demo [FLAG]...\n\n" + flags.Help();
//   if (const auto code = ReadCommandLine("demo", help, flags, argc, argv)) return *code;
//
// Users write `--nodes 5` or `--nodes=5`. If a flag is given twice, the last value counts. The
// variables must outlive the Flags.
//
// Errors: InvalidArgument. The message names the flag, the expected value and the given value.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"

namespace troupe {

class Flags {
 public:
  struct Flag {
    std::string name;         // For example "data-dir" for --data-dir.
    std::string placeholder;  // Name of the value in the help, such as "PATH". Empty for a switch.
    std::string fallback;     // The default value, as the help shows it.
    std::string expected;     // The valid values, such as "a number from 1 to 9".
    std::string help;
  };
  // Stores the value of a flag. Returns false if the value is not valid.
  using Parse = std::function<bool(const std::string& value)>;
  // Like Parse, but returns an error with a message of its own if the value is not valid.
  using Take = std::function<absl::Status(const std::string& value)>;

  template <typename T>
  struct Range {
    T least = 0;
    T most = std::numeric_limits<T>::max();
  };

  void Add(Flag flag, Parse parse);
  void Add(Flag flag, Take take);
  // These functions add a flag that sets a variable. The help shows the variable's current value as
  // the default.
  void Number(std::string name, int& number, Range<int> range, std::string help);
  void Number(std::string name, uint64_t& number, Range<uint64_t> range, std::string help);
  void Number(std::string name, double& number, Range<double> range, std::string help);
  void Text(std::string name, std::string placeholder, std::string& text, std::string help);
  // Adds a flag that needs no value: --json means --json=true.
  void Switch(std::string name, bool& on, std::string help);

  // Calls `parse` with each argument that is not a flag. If `parse` returns false, the error
  // message is `complaint`, followed by the argument. If Words() was not called, every argument
  // that is not a flag is an error.
  void Words(std::string complaint, Parse parse);

  // Reads the arguments in order, and sets the variables. Stops at the first error. If it meets
  // --help, it returns Cancelled, with Help() as the message.
  absl::Status Read(const std::vector<std::string>& arguments) const;
  // For a command line that also has words for another parser: returns how many arguments belong to
  // the flag that begins with `argument`. That is 2 for `--nodes 5`, 1 for `--nodes=5` or a switch,
  // and 0 if `argument` is none of these flags.
  size_t CountArguments(const std::string& argument) const;
  // Returns a help text that lists all flags, with their valid values and defaults.
  std::string Help() const;

 private:
  struct Row {
    Flag flag;
    Take take;
  };

  const Row* Find(const std::string& name) const;  // Null if there is no such flag.

  std::vector<Row> rows_;
  std::string word_complaint_ = "expected a flag, got";
  Parse parse_word_ = [](const std::string&) { return false; };
};

// Returns true if `arguments` has a --help or -h.
bool AsksForHelp(const std::vector<std::string>& arguments);

// For main(): reads the command line. Returns an exit code if the program must end now: 0 if --help
// was given and `help` has been printed, or 2 after an error. Otherwise returns nullopt.
std::optional<int> ReadCommandLine(const std::string& program, const std::string& help,
                                   const Flags& flags, int argc, char** argv);

// Returns the word of `known` that the unknown word `name` most likely means.
std::string NearestWord(std::string_view name, const std::vector<std::string>& known);

}  // namespace troupe
