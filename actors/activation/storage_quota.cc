#include "troupe/actors/activation/storage_quota.h"

#include "absl/hash/hash.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/channels/anonymous_group.h"
#include "troupe/actors/credentials.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr uint64_t kStorageQuotasInMemory = 64;

// Returns a hash of the user or client who pays, if any. The hash differs in each process, so
// nobody can choose a name that shares the counters of another.
std::optional<uint64_t> PayerIn(const CallMetadata& caller) {
  const std::string_view user = caller.Find(kUser), client = caller.Find(kStorageQuota);
  if (user.empty() && client.empty()) return std::nullopt;
  return absl::HashOf(user, client, caller.Find(kAnonymousGroup));
}

}  // namespace

void ChargeStorageQuota(const ActorSelf& actor, const CallMetadata& caller, int64_t growth_bytes) {
  if (const auto payer = PayerIn(caller); payer && !actor.type.durable)
    actor.worker.memory().budget().storage_quotas().Charge(*payer, growth_bytes);
}

// A caller's count does not fall when expiry or other callers free its bytes, so it may be too
// high. Therefore the quota applies only once half of the memory is used.
std::optional<kj::Exception> WhyOverStorageQuota(const ActorSelf& actor,
                                                 const CallMetadata& caller) {
  MemoryBudget& budget = actor.worker.memory().budget();
  if (budget.limit_bytes() == 0 || 2 * budget.used_bytes() < budget.limit_bytes()) return {};
  const auto payer = PayerIn(caller);
  const auto most = static_cast<int64_t>(budget.limit_bytes() / kStorageQuotasInMemory);
  if (!payer || actor.type.options.durable || budget.storage_quotas().BytesOf(*payer) <= most)
    return {};
  return Overloaded(
      absl::StrCat(std::string(caller.Find(kUser)), std::string(caller.Find(kStorageQuota)),
                   " has stored more than its storage quota of ", most, " bytes on node ",
                   actor.worker.node(), ", whose memory is half full: erase actors, or add memory"),
      ErrorCode::kMemoryFull);
}

}  // namespace troupe
