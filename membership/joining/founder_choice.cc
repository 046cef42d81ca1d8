#include "troupe/membership/joining/founder_choice.h"

#include <algorithm>
#include <utility>

namespace troupe {

FounderChoice::FounderChoice(const std::string& self, uint32_t expect,
                             const std::vector<SeedPlace>& seeds, std::vector<Member> candidates)
    : wanted_(expect), named_({self}), may_miss_(expect > 1) {
  for (const SeedPlace& seed : seeds) {
    if (seed.shared && expect == 1) certain_ = false;
    const auto at = std::ranges::find_if(candidates, [&](const Member& member) {
      return member.rpc_address == seed.address || member.id.name == seed.node;
    });
    if (at != candidates.end()) {
      named_.insert(at->id.name);
    } else {
      silent_.push_back(seed.address);
      if (seed.shared) may_miss_ = false;
    }
  }
  std::sort(silent_.begin(), silent_.end());
  if (expect == 1) wanted_ = named_.size();
  if (wanted_ == 1 || !SeedsSuffice() || candidates.size() < wanted_) return;
  std::stable_partition(candidates.begin(), candidates.end(),
                        [&](const Member& member) { return named_.contains(member.id.name); });
  candidates.resize(wanted_);
  std::ranges::sort(candidates, {}, [](const Member& member) { return member.id.name; });
  founders_ = std::move(candidates);
}

bool FounderChoice::SeedsSuffice() const {
  return certain_ && (silent_.empty() || (may_miss_ && named_.size() >= wanted_));
}

bool FounderChoice::Allows(const std::vector<std::string>& founders) const {
  const auto named = static_cast<size_t>(std::ranges::count_if(
      founders, [&](const std::string& node) { return named_.contains(node); }));
  return SeedsSuffice() && founders.size() == wanted_ && named >= std::min(wanted_, named_.size());
}

}  // namespace troupe
