#include "troupe/permissions/narrow.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/activation/call_origins.h"
#include "troupe/actors/names/ticket_key.h"
#include "troupe/actors/registry.h"
#include "troupe/permissions/narrow.capnp.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

using MethodId = std::pair<uint64_t, uint16_t>;  // The interface, and the number of the method.

struct FacetList {
  std::map<std::string, std::vector<MethodId>, std::less<>> by_secret;

  std::string Encode() const {
    if (by_secret.empty()) return "";
    MessageOut<wire::Facets> out;
    auto list = out->initList(static_cast<unsigned>(by_secret.size()));
    for (unsigned i = 0; const auto& [secret, allowed] : by_secret) {
      list[i].setSecret(DataOf(secret));
      auto methods = list[i++].initMethods(static_cast<unsigned>(allowed.size()));
      for (unsigned j = 0; j < methods.size(); ++j) {
        methods[j].setInterface(allowed[j].first);
        methods[j].setMethod(allowed[j].second);
      }
    }
    return out.ToBytes();
  }
  static FacetList Decode(const std::string& row) {
    const MessageIn<wire::Facets> in(row);
    FacetList out;
    for (auto facet : in->getList()) {
      auto& allowed = out.by_secret[TextOf(facet.getSecret())];
      for (auto one : facet.getMethods()) allowed.emplace_back(one.getInterface(), one.getMethod());
    }
    return out;
  }
  bool fits() const {
    size_t bytes = 0;
    for (const auto& [secret, allowed] : by_secret) bytes += 64 + 16 * allowed.size();
    return by_secret.size() <= kFacetsMax && bytes <= kFacetsBytesMax;
  }
};

struct FacetPart final : ActorPart {
  explicit FacetPart(ActorAccess& actor) : actor(actor), row(actor.rows(NarrowRefs::kTable)) {}
  static FacetPart& Of(ActorContext& context, std::string_view called) {
    ActorAccess& actor = context.Access(called);
    actor.Require(ActorAccess::Turn::kFinal, called);
    return static_cast<FacetPart&>(actor.Part(NarrowRefs::kTable, "troupe::NarrowRefs", called));
  }

  absl::Status CheckTicket(std::string_view ticket, uint64_t interface_id,
                           uint16_t method_id) const override {
    const auto& facets = row.Get().by_secret;
    const auto facet = facets.find(ticket);
    if (facet == facets.end()) return absl::NotFoundError("");
    const bool listed = std::ranges::count(facet->second, MethodId{interface_id, method_id}) > 0;
    if (listed) return absl::OkStatus();
    return absl::PermissionDeniedError("the ref by which it was called is for some methods only");
  }

  ActorAccess& actor;
  HeadRow<FacetList> row;
};

}  // namespace

AnyRef NarrowRef(ActorContext& context, const std::vector<std::string>& methods) {
  FacetPart& part = FacetPart::Of(context, "Narrow()");
  const Id128 random = ActorParts::Of(part.actor).origins.RandomId(absl::StrJoin(methods, " "));
  const std::string secret = TicketKey::NewSecret(NarrowRefs::kTable, random);
  FacetList list = part.row.Get();
  std::vector<MethodId>& allowed = list.by_secret[secret];
  const auto& known = part.actor.type().methods;
  for (const std::string& name : methods) {
    const auto found = std::ranges::find_if(
        known, [&name](const auto& method) { return method.second.name.ends_with("." + name); });
    if (found == known.end()) {
      kj::throwFatalException(Failed(
          absl::StrCat("Narrow(): actor ", part.actor.Name(), " has no method \"", name, "\"")));
    }
    allowed.push_back(found->first);
  }
  if (!list.fits()) {
    kj::throwFatalException(Overloaded(absl::StrCat(
        "Narrow(): actor ", part.actor.Name(), " has handed out ", list.by_secret.size() - 1,
        " refs for some of its methods already: revoke those that nobody needs")));
  }
  part.row.Set(std::move(list));
  const ActorId& self = context.id();
  return AnyRef(context.Origin(), {self.type, TicketKey{secret, self.key}.Encode()}, {});
}

bool Revoke(ActorContext& context, const AnyRef& ref) {
  FacetPart& part = FacetPart::Of(context, "Revoke()");
  const auto key = TicketKey::Decode(ref.key());
  FacetList list = part.row.Get();
  if (!key || key->key != context.key() || list.by_secret.erase(key->secret) == 0) return false;
  part.row.Set(std::move(list));
  return true;
}

std::unique_ptr<ActorPart> NarrowRefs::MakePart(ActorAccess& actor) const {
  return std::make_unique<FacetPart>(actor);
}

}  // namespace troupe
