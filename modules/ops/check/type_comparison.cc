#include "troupe/ops/check/type_comparison.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/map/hosted_types.h"
#include "troupe/membership/map/outline.h"
#include "troupe/membership/map/stored_types.h"

namespace troupe {
namespace {

// A backup does not say whether the nodes have data directories. But they must have them if any
// type of their role is durable.
HostedType AsNodesWouldHost(const ActorType& type, const std::vector<HostedType>& of_backup) {
  const bool on_disk = std::ranges::any_of(of_backup, [&type](const HostedType& known) {
    return known.durable && known.role == type.options.role;
  });
  return {.id = type.id,
          .name = type.name,
          .role = type.options.role,
          .durable = on_disk ? !type.memory_only : type.durable,
          .starts_empty = type.starts_empty};
}

// The backup may be from before a rename that 1.0.0-rc.1 has allowed, or this build may replace a
// field. Only the user can tell.
void WarnOfUndeclaredRename(const HostedType& known, const ActorType& type, TypeComparison& out) {
  OutlineParts of_backup = OutlineParts::Parse(known.outline.text());
  if (std::exchange(of_backup.declares_renames, true)) return;
  const auto strict = MergeOutlines(of_backup.ToText(), type.outline, {"the backup", "this build"});
  if (strict.ok()) return;
  out.warnings.push_back(
      {type.name, absl::StrCat("the backup is from 1.0.0-rc.1, so a field with a new name gets the "
                               "stored values of the old one: ",
                               strict.status().message())});
}

void CompareType(const HostedType& known, const ActorType& type, const HostedType& hosted,
                 TypeComparison& out) {
  if (hosted.set_key() != known.set_key()) {
    out.problems.push_back(
        {type.name, absl::StrCat("this build hosts ", ListTypes({hosted}), ", but the cluster has ",
                                 ListTypes({known}),
                                 ". Only a restore into a new cluster can change a type's role, or "
                                 "how it is kept")});
  }
  const auto both = MergeOutlines(known.outline.text(), type.outline, {"the backup", "this build"});
  if (both.ok()) {
    out.readable[type.id] = UnknownFields::Compare(type.outline, *both);
    WarnOfUndeclaredRename(known, type, out);
  } else {
    out.problems.push_back({type.name, absl::StrCat("its schema does not fit what the cluster "
                                                    "stores: ",
                                                    both.status().message())});
  }
}

}  // namespace

TypeComparison CompareTypes(const std::vector<HostedType>& of_backup, const Registry& build,
                            const std::vector<std::string>& retires) {
  TypeComparison out;
  std::vector<HostedType> before, after;
  for (const auto& [id, type] : build.types()) after.push_back(AsNodesWouldHost(type, of_backup));
  for (const HostedType& known : of_backup) {
    if (!known.retired) before.push_back(known);
    if (const ActorType* type = build.Find(known.id)) {
      CompareType(known, *type, AsNodesWouldHost(*type, of_backup), out);
    } else if (known.retired || std::ranges::count(retires, known.name) > 0) {
      continue;
    } else if (!build.roles().contains(known.role)) {
      out.of_other_roles.push_back(known);
    } else {
      out.problems.push_back(
          {known.name,
           absl::StrCat("the cluster has this type, and this build does not host it. ",
                        HowToRename(known),
                        ". If its actors are not needed any more, add --retire ", known.name)});
    }
  }
  if (out.problems.empty() && !Fit(before, after)) {
    out.problems.push_back({"the actor types",
                            "this build adds some and removes others, so its nodes cannot run "
                            "beside the old ones: make two updates of it"});
  }
  return out;
}

}  // namespace troupe
