#include "troupe/membership/map/stored_types.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "troupe/membership/map/hosted_types.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/map/outline.h"

namespace troupe {
namespace {

constexpr char kKeepNumbers[] =
    ". Keep the numbers, types and default values of existing methods and fields, and give unused "
    "numbers to new ones, with unused names";

bool HasType(const std::vector<HostedType>& types, uint64_t id) {
  return std::ranges::binary_search(types, id, {}, &HostedType::id);
}

bool Retires(const Join& command, const HostedType& type) {
  return !HasType(command.types, type.id) && std::ranges::count(command.retires, type.name) > 0;
}

}  // namespace

absl::Status CheckOutlineBytes(const std::vector<HostedType>& types) {
  size_t bytes = 0;
  for (const HostedType& type : types) {
    const size_t own = type.outline.text().size();
    bytes += own;
    if (own <= kOutlineBytesMax && bytes <= kAllOutlinesBytesMax) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "with ", type.name, ", the outlines of the schemas are too large: expected at most ",
        kOutlineBytesMax, " bytes for a type, and ", kAllOutlinesBytesMax, " for all"));
  }
  return absl::OkStatus();
}

absl::Status CheckOutlines(const ClusterState& state, std::string_view name,
                           const std::vector<HostedType>& types) {
  const std::string node = absl::StrCat("node ", std::string(name));
  std::vector<HostedType> all = types;
  for (HostedType& type : all) {
    const HostedType* known = state.FindType(type.id);
    if (known == nullptr) continue;
    auto both = MergeOutlines(known->outline.text(), type.outline.text(), {"the cluster", node});
    if (!both.ok()) {
      return absl::InvalidArgumentError(absl::StrCat(
          node, " was built from a schema of ", type.name,
          " that does not fit what the cluster stores: ", both.status().message(), kKeepNumbers));
    }
    type.outline = SharedOutline(*std::move(both));
  }
  for (const HostedType& known : state.types) {
    if (!HasType(types, known.id)) all.push_back(known);
  }
  return CheckOutlineBytes(all);
}

absl::StatusOr<SharedOutline> OutlineAfterRestore(const HostedType& known,
                                                  const SharedOutline& of_backup) {
  auto both = MergeOutlines(of_backup.text(), known.outline.text(), {"the backup", "the cluster"});
  if (both.ok()) return SharedOutline(*std::move(both));
  return absl::InvalidArgumentError(absl::StrCat(
      "the cluster runs a schema of ", known.name, " that does not fit the backup: ",
      both.status().message(), kKeepNumbers, ", and start a new cluster with that program"));
}

// A node may give up a whole role, as long as another node has it.
absl::Status CheckAbandonsNone(const ClusterState& state, const Join& command) {
  const NodeEntry* last = state.FindNode(command.node);
  if (last == nullptr) return absl::OkStatus();
  for (const uint64_t id : last->types) {
    const HostedType* type = state.FindType(id);
    if (type == nullptr || type->retired || HasType(command.types, id)) continue;
    const auto hosts = [&](const NodeEntry& node) {
      return &node != last && node.state != NodeState::kLeft &&
             std::ranges::binary_search(node.types, id);
    };
    const bool keeps_role = std::ranges::count(command.types, type->role, &HostedType::role) > 0;
    if (Retires(command, *type) || (!keeps_role && std::ranges::any_of(state.nodes, hosts)))
      continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "node ", command.node, " no longer hosts ", type->name,
        ", whose actors the cluster may still store. ", HowToRename(*type),
        ". If its actors are not needed any more, start the node with --retire ", type->name));
  }
  return absl::OkStatus();
}

void RetireTypes(ClusterState& state, const Join& command) {
  for (HostedType& type : state.types) type.retired |= Retires(command, type);
}

bool IsRetired(const ClusterState& state, uint64_t type) {
  const HostedType* known = state.FindType(type);
  return known != nullptr && known->retired && ListHostingNodes(state, type).empty();
}

std::string HowToRename(const HostedType& type) {
  return absl::StrFormat(
      "If the interface was renamed or moved, give it its old id: `interface NewName @0x%016x`",
      type.id);
}

}  // namespace troupe
