#include "run_machines.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "troupe/actors/names/setting_values.h"
#include "troupe/compute/team.h"
#include "troupe/runtime/file_lines.h"
#include "troupe/runtime/socket_address.h"

namespace troupe {
namespace {

using Texts = std::vector<std::string>;

absl::Status Expected(const std::string& where, const std::string& what, std::string_view got) {
  return absl::InvalidArgumentError(
      absl::StrCat(where, ": expected ", what, ", got \"", std::string(got), "\""));
}

std::optional<int> NumberWithin(const std::string& text, int least, int most) {
  if (!CountWithin(text, static_cast<uint64_t>(least), static_cast<uint64_t>(most))) return {};
  return std::stoi(text);
}

// Rejects a name that begins with '-', because ssh would read it as an option.
bool IsPlainName(const std::string& name) { return IsName(name) && name.front() != '-'; }

// Reads "name" or "user@name". The name may be an IPv6 address, with or without brackets.
std::optional<RunMachine> MachineNamed(std::string text) {
  RunMachine machine;
  if (const size_t at = text.find('@'); at != text.npos) {
    machine.user = text.substr(0, at);
    text.erase(0, at + 1);
    if (!IsPlainName(machine.user)) return {};
  }
  if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
  if (!IsPlainName(text) && !SocketAddress::Parse(absl::StrCat("[", text, "]:1")).ok()) return {};
  machine.name = std::move(text);
  return machine;
}

// Also reads the slots after a colon. Without them, the machine gets `slots`.
std::optional<RunMachine> MachineWithSlots(const std::string& text, std::optional<int> slots) {
  auto machine = MachineNamed(text);
  if (const size_t colon = text.rfind(':'); !machine && colon != text.npos) {
    machine = MachineNamed(text.substr(0, colon));
    slots = NumberWithin(text.substr(colon + 1), 1, kRanksMax);
  }
  if (!machine || !slots) return {};
  machine->slots = *slots;
  return machine;
}

// Adds a machine to the list, or adds its slots to the machine's earlier entry.
absl::Status AddMachine(RunMachines& machines, RunMachine machine, const std::string& where) {
  const auto known = std::ranges::find(machines, machine.name, &RunMachine::name);
  if (known == machines.end()) {
    if (machines.size() == kRunMachinesMax) {
      return Expected(where, absl::StrCat("at most ", kRunMachinesMax, " machines"), machine.name);
    }
    machines.push_back(std::move(machine));
    return absl::OkStatus();
  }
  if (!machine.user.empty() && !known->user.empty() && machine.user != known->user) {
    return Expected(where, absl::StrCat("the same user as before for ", machine.name),
                    machine.user);
  }
  if (machine.ssh_port != known->ssh_port) {
    return Expected(where, "the same port as before", machine.name);
  }
  if (known->user.empty()) known->user = machine.user;
  known->slots = std::min(std::max(known->slots, 1) + std::max(machine.slots, 1), kRanksMax);
  const bool limited = known->slots_max != 0 && machine.slots_max != 0;
  known->slots_max = limited ? std::min(known->slots_max + machine.slots_max, kRanksMax) : 0;
  return absl::OkStatus();
}

// Returns false if the key or the value is wrong.
bool SetHostfileKey(RunMachine& machine, const std::string& key, const std::string& value) {
  const auto set = [&value](int& number, int most) {
    number = NumberWithin(value, 1, most).value_or(0);
    return number != 0;
  };
  if (key == "slots" || key == "cpu" || key == "count") return set(machine.slots, kRanksMax);
  if (key == "max_slots" || key == "max-slots") return set(machine.slots_max, kRanksMax);
  if (key == "port") return set(machine.ssh_port, 65535);
  if (key != "user" && key != "username") return key == "binding";  // We bind no ranks.
  machine.user = value;
  return IsPlainName(value);
}

absl::StatusOr<RunMachine> ParseHostfileLine(const std::string& line, const std::string& where) {
  Texts words = absl::StrSplit(line, absl::ByAnyChar(" \t="), absl::SkipEmpty());
  auto machine = words.empty() ? std::nullopt : MachineWithSlots(words.front(), 0);
  if (!machine) return Expected(where, "[USER@]HOST[:SLOTS] at the start of the line", line);
  if (words.size() > 1 && absl::ascii_isdigit(words[1][0])) words = {words[0], "slots", words[1]};
  for (size_t i = 1; i < words.size(); i += 2) {
    if (!SetHostfileKey(*machine, words[i], i + 1 < words.size() ? words[i + 1] : "")) {
      return Expected(where, absl::StrCat("slots=N or max_slots=N, with N from 1 to ", kRanksMax),
                      line);
    }
  }
  if (machine->slots == 0) machine->slots = machine->slots_max;
  if (machine->slots_max != 0 && machine->slots > machine->slots_max) {
    return Expected(where, "no more slots than max_slots", line);
  }
  return *std::move(machine);
}

// Expands "01-03,7" to 01, 02, 03 and 7. Stops once there are too many numbers.
std::optional<Texts> ExpandRanges(const std::string& ranges) {
  constexpr int kNumberMax = 999'999'999;
  Texts out;
  for (const std::string& range : Texts(absl::StrSplit(ranges, ','))) {
    const Texts ends = absl::StrSplit(range, '-');
    const auto first = NumberWithin(ends.front(), 0, kNumberMax);
    const auto last = NumberWithin(ends.back(), 0, kNumberMax);
    if (ends.size() > 2 || !first || !last || *first > *last) return {};
    for (int i = *first; i <= *last && out.size() <= kRunMachinesMax; ++i) {
      out.push_back(absl::StrFormat("%0*d", static_cast<int>(ends.front().size()), i));
    }
  }
  return out;
}

// Expands "r[1-2]n[1-2],gpu" to its five names. Stops once there are too many names.
std::optional<Texts> ExpandNodeList(std::string_view list) {
  Texts out;
  Texts begun = {""};
  for (size_t i = 0; i <= list.size() && out.size() <= kRunMachinesMax; ++i) {
    if (i == list.size() || list[i] == ',') {
      for (std::string& name : std::exchange(begun, {""})) out.push_back(std::move(name));
    } else if (list[i] == '[') {
      const size_t end = list.find(']', i);
      if (end == list.npos) return {};
      const auto numbers = ExpandRanges(std::string(list.substr(i + 1, end - i - 1)));
      if (!numbers) return {};
      for (const std::string& start : std::exchange(begun, {})) {
        for (const std::string& number : *numbers) begun.push_back(start + number);
      }
      begun.resize(std::min(begun.size(), kRunMachinesMax + 1));
      i = end;
    } else {
      for (std::string& name : begun) name += list[i];
    }
  }
  if (!std::ranges::all_of(out, IsPlainName)) return {};
  return out;
}

// Expands "2(x3),1" to 2, 2, 2 and 1.
std::optional<std::vector<int>> ExpandTaskCounts(std::string_view text) {
  std::vector<int> out;
  for (const std::string& part : Texts(absl::StrSplit(std::string(text), ','))) {
    Texts words = absl::StrSplit(part, "(x");
    if (words.size() == 1) words.push_back("1)");
    if (words.size() != 2 || !words[1].ends_with(')')) return {};
    words[1].pop_back();
    const auto tasks = NumberWithin(words[0], 1, kRanksMax);
    const auto times = NumberWithin(words[1], 1, kRunMachinesMax);
    if (!tasks || !times) return {};
    out.insert(out.end(), static_cast<size_t>(*times), *tasks);
  }
  return out;
}

// Returns the number of ranks on each machine.
absl::StatusOr<std::vector<int>> CountRanks(const RunMachines& machines, int ranks) {
  std::vector<int> counts;
  int left = ranks;
  for (const RunMachine& machine : machines) {
    counts.push_back(std::min(machine.slots, left));
    left -= counts.back();
  }
  while (left > 0) {
    const int before = left;
    for (size_t i = 0; i < machines.size() && left > 0; ++i) {
      if (machines[i].slots_max != 0 && counts[i] >= machines[i].slots_max) continue;
      ++counts[i];
      --left;
    }
    if (left == before) {
      return absl::InvalidArgumentError(absl::StrCat("the max_slots of the machines allow only ",
                                                     ranks - left, " ranks, not ", ranks));
    }
  }
  return counts;
}

}  // namespace

absl::StatusOr<RunMachines> ParseMachineList(std::string_view text, RunMachines machines) {
  for (const std::string& entry : Texts(absl::StrSplit(std::string(text), ','))) {
    auto machine = MachineWithSlots(entry, 1);
    if (!machine) {
      return Expected("--hosts",
                      absl::StrCat("[USER@]HOST[:SLOTS], with 1 to ", kRanksMax, " slots"), entry);
    }
    if (auto added = AddMachine(machines, *std::move(machine), "--hosts"); !added.ok())
      return added;
  }
  return machines;
}

absl::StatusOr<RunMachines> ParseHostfile(std::string_view text, const std::string& path) {
  RunMachines machines;
  for (const FileLine& line : LinesOfFile(text)) {
    if (line.entry.empty()) continue;
    const std::string where = absl::StrCat(path, ":", line.number);
    auto machine = ParseHostfileLine(line.entry, where);
    if (!machine.ok()) return machine.status();
    if (auto added = AddMachine(machines, *std::move(machine), where); !added.ok()) return added;
  }
  if (machines.empty()) return absl::InvalidArgumentError(absl::StrCat(path, " names no machine"));
  return machines;
}

absl::StatusOr<RunMachines> ParseSlurmMachines(std::string_view node_list,
                                               std::string_view tasks_per_node) {
  const std::string where = "SLURM_JOB_NODELIST";
  const auto names = ExpandNodeList(node_list);
  if (!names) return Expected(where, "host names such as n[01-03,7],gpu", node_list);
  RunMachines machines;
  for (const std::string& name : *names) {
    if (auto added = AddMachine(machines, {name}, where); !added.ok()) return added;
  }
  if (tasks_per_node.empty()) return machines;
  const auto counts = ExpandTaskCounts(tasks_per_node);
  if (!counts || counts->size() != machines.size()) {
    return Expected("SLURM_TASKS_PER_NODE",
                    absl::StrCat("counts such as 2(x3),1 for ", machines.size(), " machines"),
                    tasks_per_node);
  }
  for (size_t i = 0; i < machines.size(); ++i) machines[i].slots = (*counts)[i];
  return machines;
}

bool IsLoopbackMachine(const RunMachine& machine) {
  return machine.name == "localhost" || machine.name == "::1" ||
         (machine.name.starts_with("127.") && SocketAddress::Parse(machine.name + ":1").ok());
}

std::vector<size_t> PlaceNodes(size_t machines, size_t nodes_min) {
  std::vector<size_t> nodes;
  for (size_t i = 0; i < std::max(machines, nodes_min); ++i) nodes.push_back(i % machines);
  std::ranges::sort(nodes);
  return nodes;
}

absl::StatusOr<std::vector<size_t>> PlaceRanks(const RunMachines& machines,
                                               const std::vector<size_t>& nodes, int ranks) {
  if (ranks == 0) {
    for (const RunMachine& machine : machines) ranks += machine.slots;
  }
  if (ranks > kRanksMax) {
    return absl::InvalidArgumentError(absl::StrCat("the machines have ", ranks,
                                                   " slots, but a team has at most ", kRanksMax,
                                                   " ranks: set -n"));
  }
  const auto counts = CountRanks(machines, ranks);
  if (!counts.ok()) return counts.status();
  std::vector<size_t> out;
  for (size_t machine = 0; machine < machines.size(); ++machine) {
    const auto own = std::ranges::equal_range(nodes, machine);
    const auto first = static_cast<size_t>(own.begin() - nodes.begin());
    const auto count = static_cast<size_t>((*counts)[machine]);
    for (size_t i = 0; i < count; ++i)
      out.push_back(first + i * std::min(own.size(), count) / count);
  }
  return out;
}

std::string ChooseNodeAddress(const std::vector<std::string>& ours,
                              const std::vector<std::string>& wanted) {
  const auto found = std::ranges::find_first_of(wanted, ours);
  if (found != wanted.end()) return *found;
  return ours.empty() ? "127.0.0.1" : ours.front();
}

}  // namespace troupe
