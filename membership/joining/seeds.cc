#include "troupe/membership/joining/seeds.h"

#include <utility>

#include "troupe/membership/links/alarm.h"
#include "troupe/runtime/backoff.h"

namespace troupe {
namespace {

// A DNS cache may give old addresses for a while. A long pause here would add to that wait.
constexpr Backoff kResolveAgain{absl::Milliseconds(500), absl::Seconds(1)};
constexpr Backoff kSayAgain{absl::Seconds(2), absl::Minutes(5)};
constexpr size_t kSeedAddressesMax = 256;

}  // namespace

Seeds::Seeds(Self& self, kj::Function<void(std::vector<std::string>)> changed)
    : self_(self), changed_(kj::mv(changed)), tasks_(self.log(), "resolving seeds failed") {}

void Seeds::Start(std::vector<std::string> extra) {
  for (std::string& address : extra) {
    if (address != self_.address) addresses_.insert(std::move(address));
  }
  for (const std::string& seed : self_.options.seeds) {
    if (seed == self_.address) continue;
    unresolved_.insert(seed);
    tasks_.add(Resolve(seed, absl::ZeroDuration()));
  }
  changed_({addresses_.begin(), addresses_.end()});
}

kj::Promise<void> Seeds::Resolve(std::string seed, absl::Duration waited) {
  if (stopped_) return kj::READY_NOW;
  auto resolved = self_.host.network().Resolve(seed);
  return resolved.then([this, seed, waited](std::vector<std::string>&& addresses) {
    if (addresses.empty()) {
      Visit visit;
      visit.problem = "the name has no address now";
      Say(seed, visit);
    }
    stands_for_[seed] = addresses;
    const size_t before = addresses_.size();
    for (std::string& address : addresses) {
      if (address == self_.address || ourselves_.contains(address)) continue;
      if (addresses_.size() < kSeedAddressesMax) addresses_.insert(std::move(address));
    }
    if (!addresses.empty()) unresolved_.erase(seed);
    if (addresses_.size() != before || !addresses.empty()) {
      changed_({addresses_.begin(), addresses_.end()});
    }
    // Resolve the name again later, because its DNS addresses may change.
    const absl::Duration wait = kResolveAgain.Next(waited);
    return self_.host.timer().afterDelay(KjWait(wait)).then([this, seed, wait] {
      return Resolve(seed, wait);
    });
  });
}

std::vector<SeedPlace> Seeds::Others() const {
  std::vector<SeedPlace> others;
  for (const std::string& seed : self_.options.seeds) {
    if (seed == self_.address) continue;
    auto at = stands_for_.find(seed);
    if (at == stands_for_.end() || at->second.empty()) {
      others.push_back({seed, "", false});
      continue;
    }
    for (const std::string& address : at->second) {
      if (address == self_.address || ourselves_.contains(address)) continue;
      auto node = answered_by_.find(address);
      others.push_back(
          {address, node == answered_by_.end() ? "" : node->second, at->second.size() > 1});
    }
  }
  return others;
}

void Seeds::OnAnswer(const std::string& address, const std::string& node) {
  if (addresses_.contains(address)) answered_by_[address] = node;
}

void Seeds::OnProblem(const std::string& address, const Visit& visit) {
  using Reason = wire::Refusal::Reason;
  const auto refused = visit.refused;
  if (refused && *refused == Reason::OWN_ADDRESS) {
    ourselves_.insert(address);
    if (addresses_.erase(address) == 0) return;
    self_.log().Info("a seed is this node itself", {{"seed", address}});
    return changed_({addresses_.begin(), addresses_.end()});
  }
  // After this node has joined, log a seed's problem only if the seed has refused the connection. A
  // seed that does not answer needs no log line here, because gossip reports silent members.
  if (stopped_ && !refused) return;
  Say(address, visit);
}

void Seeds::Say(const std::string& seed, const Visit& visit) {
  const std::string& text = visit.problem;
  const absl::Time now = self_.Now();
  auto [at, fresh] = problems_.try_emplace(seed);
  Problem& problem = at->second;
  if (!fresh && problem.text == text && now < problem.say_at) return;
  problem.text = text;
  problem.wait = kSayAgain.Next(problem.wait);
  problem.say_at = now + problem.wait;
  const char* const event = "seed not reached, tried again";
  const std::initializer_list<LogField> fields = {{"seed", seed}, {"reason", text}};
  if (visit.refused) return self_.log().Warning(event, fields);
  self_.LogAbsence(event, fields);
}

}  // namespace troupe
