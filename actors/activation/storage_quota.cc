#include "troupe/actors/activation/storage_quota.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/kept_state.h"
#include "troupe/actors/activation/mailbox.h"
#include "troupe/actors/calls/caller_address.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/names/hash_input.h"
#include "troupe/actors/state/storage_quotas.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// Returns an empty text if the caller has no quota.
std::string_view NameOfOwner(const CallMetadata& caller) {
  const std::string_view client = caller.Find(kStorageQuota);
  return client.empty() ? PublicOwnerOf(caller) : client;
}

// The hash is the same on all nodes, and is also the owner's Congestion::Place. Its key is the id
// of the cluster, so that nobody in public can choose a name that shares the counters of another.
std::optional<uint64_t> OwnerIn(const ActorSelf& actor, const CallMetadata& caller) {
  const std::string_view name = NameOfOwner(caller);
  if (name.empty()) return std::nullopt;
  const Id128& cluster = actor.worker.map().cluster;
  return HashInput(cluster.lo, cluster.hi).Hash(name);
}

StorageMedium MediumOf(const ActorSelf& actor) {
  return actor.type.durable ? StorageMedium::kDisk : StorageMedium::kMemory;
}

StorageQuotas& QuotasOf(const ActorSelf& actor) {
  return actor.worker.memory().budget().storage_quotas();
}

// Returns the place that stands for the calls of one method for one owner, at all actors of a type.
Congestion::Place PlaceOfFeeder(uint64_t owner, uint64_t type, uint64_t interface_id,
                                uint16_t method_id) {
  return HashInput(owner, type).Add(interface_id).Add(method_id).Hash("");
}

Congestion::Place PlaceOfFeeder(uint64_t owner, const CallHeader& call) {
  return PlaceOfFeeder(owner, call.actor.type, call.interface_id, call.method_id);
}

// Returns true if the turn has awaited or told a method that is a feeder for this owner.
bool HasCalledFeeder(const Congestion& congestion, const Turn& turn, uint64_t owner) {
  if (!congestion.Has(owner)) return false;
  const auto is_told = [&](const Letter& letter) {
    const Letter::Content call = letter.content();
    return congestion.Has(
        PlaceOfFeeder(owner, call.target.type, call.interface_id, call.method_id));
  };
  const auto is_awaited = [&](const auto& calls) {
    const auto& [callee, interface_id, method_id] = calls.first;
    return congestion.Has(PlaceOfFeeder(owner, callee.type, interface_id, method_id));
  };
  return std::ranges::any_of(turn.letters, is_told) ||
         (turn.frame != nullptr && std::ranges::any_of(turn.frame->ordinals, is_awaited));
}

// Called when `call` has grown an actor although its owner is over the quota.
void NoteOverdraft(const ActorSelf& actor, uint64_t owner, const CallHeader& call) {
  actor.worker.memory().NoteOverdrawn(actor.Now(), MediumOf(actor), owner);
  actor.worker.congestion().Note(actor.Now(), owner);
  actor.worker.congestion().NoteFeeder(PlaceOfFeeder(owner, call), owner);
}

kj::Exception OverStorageQuota(const CallMetadata& caller, const std::string& quota) {
  return Overloaded(absl::StrCat(std::string(NameOfOwner(caller)), " has used up its storage quota",
                                 quota, ": delete data, or give the nodes more room"),
                    ErrorCode::kOverStorageQuota);
}

kj::Exception OverQuotaHere(const ActorSelf& actor, const CallMetadata& caller) {
  const StorageMedium medium = MediumOf(actor);
  return OverStorageQuota(
      caller, absl::StrCat(" of ", QuotasOf(actor).Quota(medium), " bytes ",
                           medium == StorageMedium::kDisk ? "on the disk" : "in the memory",
                           " of node ", actor.worker.node()));
}

kj::Exception OverQuotaElsewhere(const CallMetadata& caller) {
  return OverStorageQuota(caller, ", and earlier calls of this method have stored more");
}

}  // namespace

void ChargeStorageQuota(const ActorSelf& actor, const CallMetadata& caller, int64_t growth_bytes) {
  if (const auto owner = OwnerIn(actor, caller))
    QuotasOf(actor).Charge(MediumOf(actor), *owner, growth_bytes);
}

void ChargeForDeadLetter(const ActorSelf& actor, const InboundCall& call) {
  const auto owner = OwnerIn(actor, call.header().metadata);
  if (!owner) return;
  QuotasOf(actor).Charge(MediumOf(actor), *owner,
                         kNewActorBytes + std::ssize(call.params().bytes()));
  if (QuotasOf(actor).IsOver(MediumOf(actor), *owner)) NoteOverdraft(actor, *owner, call.header());
}

std::optional<kj::Exception> WhyOverStorageQuota(const ActorSelf& actor,
                                                 const CallMetadata& caller) {
  const auto owner = OwnerIn(actor, caller);
  if (!owner || !QuotasOf(actor).IsOver(MediumOf(actor), *owner)) return std::nullopt;
  return OverQuotaHere(actor, caller);
}

std::optional<kj::Exception> WhyFeedsOverdraft(const ActorSelf& actor, const CallHeader& call) {
  const Congestion& congestion = actor.worker.congestion();
  if (congestion.empty()) return std::nullopt;
  const auto owner = OwnerIn(actor, call.metadata);
  if (!owner || !congestion.Has(*owner) || !congestion.Has(PlaceOfFeeder(*owner, call)))
    return std::nullopt;
  return OverQuotaElsewhere(call.metadata);
}

void CheckStorageQuota(const ActorSelf& actor, KeptState& kept, int64_t growth_bytes) {
  const Turn& turn = *kept.turn;
  Congestion& congestion = actor.worker.congestion();
  if (growth_bytes < 0 || (growth_bytes == 0 && congestion.empty()) || turn.call.get() == nullptr)
    return;
  const auto owner = OwnerIn(actor, turn.metadata);
  if (!owner) return;
  const bool is_over =
      growth_bytes > 0 && QuotasOf(actor).IsOver(MediumOf(actor), *owner, growth_bytes);
  if (!is_over && !HasCalledFeeder(congestion, turn, *owner)) return;

  if (!IsFromActor(*turn.call) && !kept.has_effects()) {
    kept.RefuseTurn();
    Throw(is_over ? OverQuotaHere(actor, turn.metadata) : OverQuotaElsewhere(turn.metadata));
  }
  if (is_over) return NoteOverdraft(actor, *owner, turn.call->header());
  congestion.NoteFeeder(PlaceOfFeeder(*owner, turn.call->header()), *owner);
}

}  // namespace troupe
