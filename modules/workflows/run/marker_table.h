// MarkerTable: decides what Patched() answers to new work, for one actor type (README.md, W11).
//
// Nothing says which markers a build has until its code asks for them. So the table remembers the
// builds that all nodes have run, and under which of them each marker was first asked. The builds
// before that one count as lacking the marker, and all others as having it.
//
// Pure. The cluster map keeps the table as a memo.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/membership/map/cluster_state.h"

namespace troupe::workflows {

// Returns the builds of the members that host the type. One that is down counts, as it may return.
std::set<uint64_t> BuildsOfType(const ClusterState& map, uint64_t type);

class MarkerTable {
 public:
  static constexpr size_t kMarkersMax = 250;
  static constexpr size_t kBuildsMax = 32;

  enum class Switch : uint8_t { kAuto, kOn, kOff };  // These numbers are stored.

  static std::string KeyOfMemo(uint64_t type);
  explicit MarkerTable(std::string_view memo = {});
  std::string Encode() const;

  // `running` comes from BuildsOfType().
  bool IsOn(std::string_view marker, const std::set<uint64_t>& running) const;
  Switch SwitchOf(std::string_view marker) const;
  // Returns true if the build has been on all nodes with this marker, or after a build with it.
  bool Has(uint64_t build, std::string_view marker) const;
  std::vector<std::string> Names() const;
  const std::vector<uint64_t>& builds() const { return builds_; }

  // Notes that all nodes run `build`, whose code has asked for `markers`. If they have run it
  // before, this is a rollback, and the markers of the builds in between are new again.
  void Settle(uint64_t build, const std::set<std::string, std::less<>>& markers);
  // Returns false if the table is full.
  bool Set(const std::string& marker, Switch to);

 private:
  static constexpr uint8_t kNew = UINT8_MAX;
  struct Entry {
    uint8_t since = kNew;  // The place in builds_ of the first build that has it.
    Switch position = Switch::kAuto;
  };

  Entry EntryOf(std::string_view marker) const;
  Entry* Add(const std::string& marker);  // Null if the table is full.
  void ForgetEmptyEntries();

  std::vector<uint64_t> builds_;  // The oldest first.
  std::map<std::string, Entry, std::less<>> entries_;
};

}  // namespace troupe::workflows
