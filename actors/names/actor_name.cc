#include "troupe/actors/names/actor_name.h"

#include <algorithm>

#include "absl/container/inlined_vector.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "troupe/membership/map/hosted_types.h"
#include "troupe/membership/map/stored_types.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

std::string IdText(uint64_t id) { return absl::StrFormat("@0x%016x", id); }

}  // namespace

std::string NameOf(const ActorId& actor, const ClusterState* map) {
  const HostedType* type = map == nullptr ? nullptr : map->FindType(actor.type);
  if (type == nullptr) return actor.ToString();
  const bool alone = std::ranges::none_of(
      map->types, [&](const HostedType& t) { return t.name == type->name && t.id != type->id; });
  return actor.ToString(alone ? type->name : absl::StrCat(type->name, IdText(type->id)));
}

absl::StatusOr<ActorId> ActorNamed(std::string_view name, const ClusterState& map) {
  const size_t slash = std::min(name.find('/'), name.size());
  const auto type = TypeNamed(name.substr(0, slash), map);
  if (!type.ok()) return type.status();
  return ActorId{*type, ParseShownKey(name.substr(std::min(slash + 1, name.size())))};
}

absl::StatusOr<uint64_t> TypeNamed(std::string_view name, const ClusterState& map) {
  // Each call by HTTP gets here, so the usual name costs no allocation.
  const absl::string_view type(name.data(), name.size());
  const bool has_id = absl::StrContains(type, '@');
  absl::InlinedVector<uint64_t, 2> found, similar;
  for (const HostedType& known : map.types) {
    if (type == known.name ||
        (has_id && (type == IdText(known.id) || type == known.name + IdText(known.id)))) {
      found.push_back(known.id);
    } else if (absl::EqualsIgnoreCase(type, known.name)) {
      similar.push_back(known.id);
    }
  }
  if (found.empty()) found = std::move(similar);
  // A new interface may take the name of a retired one.
  const auto retired = [&map](uint64_t id) { return IsRetired(map, id); };
  if (found.size() > 1 && !std::ranges::all_of(found, retired))
    found.erase(std::remove_if(found.begin(), found.end(), retired), found.end());
  if (found.size() == 1) return found.front();
  if (found.empty()) {
    return absl::NotFoundError(absl::StrCat("no node hosts actors of type ", type,
                                            "; hosted are: ", ListTypes(map.types)));
  }
  return absl::InvalidArgumentError(absl::StrCat("two types are named ", type, ": write ",
                                                 IdText(found[0]), " or ", IdText(found[1]),
                                                 " in place of the name"));
}

std::string WhyNotHosted(const ActorId& actor, std::string_view node, const ClusterState& map) {
  const std::string name = NameOf(actor, &map);
  const HostedType* type = map.FindType(actor.type);
  if (type == nullptr) {
    return absl::StrCat("actor ", name, ": no actors of type ", IdText(actor.type),
                        " are hosted by any node; hosted are: ", ListTypes(map.types));
  }
  if (IsRetired(map, actor.type))
    return absl::StrCat("actor ", name, ": its type was retired, and no node hosts it any more");
  const std::string start =
      absl::StrCat("actor ", name, ": node ", std::string(node),
                   ", to which it belongs now, hosts no actors of type ", type->name);
  const std::string hosting_nodes = ListHostingNodes(map, actor.type);
  if (hosting_nodes.empty()) return absl::StrCat(start, ", and no node does any more");
  return absl::StrCat(start, "; ", hosting_nodes,
                      " can host it. Such calls fail until all nodes run a program that hosts it");
}

std::string Describe(const Bug& bug, const ClusterState& map) {
  const std::string code = absl::StrCat(bug.place, " on ", NameOf({bug.type, bug.key}, &map));
  if (!bug.is_crash()) return absl::StrCat(code, " has blocked a worker of node ", bug.node);
  const std::string crashed = absl::StrCat(" crashed node ", bug.node, " (", bug.cause, ")");
  if (bug.blame == CrashBlame::kNobody) return absl::StrCat("An unknown fault has", crashed);
  return absl::StrCat(code, bug.is_proven() ? " has" : " may have", crashed);
}

}  // namespace troupe
