#include "troupe/actors/activation/too_new.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/schemas/unknown_fields.h"

namespace troupe {
namespace {

std::string SayLacking(const std::string& field, const std::string& program) {
  return absl::StrCat(" `", field, "`, which ", program, " lacks");
}

std::string SayHowToDrop(const ActorType& type) {
  return absl::StrCat(" (--drop-unknown-fields ", type.name,
                      " would let it run, and lose that field)");
}

}  // namespace

std::string WhyStateIsTooNew(const ActorType& type, IncomingMessage& state,
                             const UnknownFields* unknown, const std::string& program) {
  if (const uint32_t version = state.state_version(); version > type.options.state_version) {
    return absl::StrCat("its state has the state_version ", version, ", and ", program,
                        " has only ", type.options.state_version);
  }
  if (unknown == nullptr) return "";
  using enum UnknownFields::Search;
  if (const auto member = unknown->FindUnkeepable(state.Struct(), kUnionMembers); !member.empty())
    return "a union in its state has the member" + SayLacking(member, program);
  if (type.options.drop_unknown_fields) return "";
  const std::string field = unknown->FindUnkeepable(state.Struct());
  if (field.empty()) return "";
  return "its state has a value in the field" + SayLacking(field, program) + SayHowToDrop(type);
}

std::string WhyRowsAreTooNew(const ActorType& type, const std::string& field,
                             const std::string& program) {
  if (field.empty() || type.options.drop_unknown_fields) return "";
  return "one of its maps was written with the field" + SayLacking(field, program) +
         SayHowToDrop(type);
}

}  // namespace troupe
