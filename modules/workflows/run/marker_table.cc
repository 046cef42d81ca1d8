#include "troupe/workflows/run/marker_table.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/rpc/flat_bytes.h"

namespace troupe::workflows {

std::set<uint64_t> BuildsOfType(const ClusterState& map, uint64_t type) {
  std::set<uint64_t> builds;
  for (const NodeEntry& node : map.nodes) {
    if (node.state != NodeState::kLeft && !node.replaced &&
        std::ranges::binary_search(node.types, type))
      builds.insert(node.build);
  }
  return builds;
}

std::string MarkerTable::KeyOfMemo(uint64_t type) {
  return absl::StrCat("workflows/markers/", absl::Hex(type));
}

// A memo has the number of builds, the builds, and for each marker its Entry, the length of its
// name, and the name.
MarkerTable::MarkerTable(std::string_view memo) {
  uint8_t count = 0;
  if (!TakeFlat(memo, count)) return;
  for (uint64_t build = 0; builds_.size() < count && TakeFlat(memo, build);)
    builds_.push_back(build);
  Entry entry;
  uint16_t name_bytes = 0;
  std::string_view name;
  while (TakeFlat(memo, entry) && TakeFlat(memo, name_bytes) && TakeBytes(memo, name_bytes, name)) {
    if (entry.since >= builds_.size()) entry.since = kNew;
    entries_.emplace(name, entry);
  }
}

std::string MarkerTable::Encode() const {
  std::string out;
  AppendFlat(static_cast<uint8_t>(builds_.size()), out);
  for (const uint64_t build : builds_) AppendFlat(build, out);
  for (const auto& [name, entry] : entries_) {
    AppendFlat(entry, out);
    AppendFlat(static_cast<uint16_t>(name.size()), out);
    out.append(name);
  }
  return out;
}

MarkerTable::Entry MarkerTable::EntryOf(std::string_view marker) const {
  const auto found = entries_.find(marker);
  return found == entries_.end() ? Entry() : found->second;
}

bool MarkerTable::IsOn(std::string_view marker, const std::set<uint64_t>& running) const {
  const Entry entry = EntryOf(marker);
  if (entry.position != Switch::kAuto) return entry.position == Switch::kOn;
  if (running.size() <= 1) return true;
  return entry.since != kNew &&
         std::none_of(builds_.begin(), builds_.begin() + entry.since,
                      [&running](uint64_t earlier) { return running.contains(earlier); });
}

MarkerTable::Switch MarkerTable::SwitchOf(std::string_view marker) const {
  return EntryOf(marker).position;
}

bool MarkerTable::Has(uint64_t build, std::string_view marker) const {
  const Entry entry = EntryOf(marker);
  return entry.since != kNew &&
         std::find(builds_.begin() + entry.since, builds_.end(), build) != builds_.end();
}

std::vector<std::string> MarkerTable::Names() const {
  std::vector<std::string> names;
  names.reserve(entries_.size());
  for (const auto& [name, entry] : entries_) names.push_back(name);
  return names;
}

void MarkerTable::Settle(uint64_t build, const std::set<std::string, std::less<>>& markers) {
  builds_.erase(std::ranges::find(builds_, build), builds_.end());
  builds_.push_back(build);
  const bool drops_oldest = builds_.size() > kBuildsMax;
  for (auto& [name, entry] : entries_) {
    if (entry.since >= builds_.size()) {
      entry.since = kNew;
    } else if (drops_oldest && entry.since > 0) {
      --entry.since;
    }
  }
  if (drops_oldest) builds_.erase(builds_.begin());
  ForgetEmptyEntries();
  for (const std::string& marker : markers) {
    Entry* const entry = Add(marker);
    if (entry != nullptr && entry->since == kNew)
      entry->since = static_cast<uint8_t>(builds_.size() - 1);
  }
}

bool MarkerTable::Set(const std::string& marker, Switch to) {
  Entry* const entry = Add(marker);
  if (entry == nullptr) return false;
  entry->position = to;
  ForgetEmptyEntries();
  return true;
}

// A full table forgets a marker of its oldest build, which has most likely left the code.
MarkerTable::Entry* MarkerTable::Add(const std::string& marker) {
  if (entries_.size() >= kMarkersMax && !entries_.contains(marker)) {
    const auto old = std::ranges::find_if(entries_, [this](const auto& named) {
      return builds_.size() > 1 && named.second.since == 0 &&
             named.second.position == Switch::kAuto;
    });
    if (old == entries_.end()) return nullptr;
    entries_.erase(old);
  }
  return &entries_[marker];
}

void MarkerTable::ForgetEmptyEntries() {
  std::erase_if(entries_, [](const auto& named) {
    return named.second.since == kNew && named.second.position == Switch::kAuto;
  });
}

}  // namespace troupe::workflows
