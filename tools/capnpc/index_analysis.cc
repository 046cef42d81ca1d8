// The functions of the class Analysis that describe and check the indexes of a state.
#include <algorithm>
#include <set>
#include <string>

#include "analysis.h"
#include "annotations.h"
#include "names.h"
#include "taken_names.h"
#include "troupe/actors/names/index_name.h"

namespace troupe::capnpc {
namespace {

constexpr uint64_t kSecretAnnotation = 0xd3b8e61f7a4c9028;

bool IsNameOfIndex(const std::string& name) {
  const auto fits = [](unsigned char letter) { return std::isalnum(letter) != 0; };
  return !name.empty() && std::islower(static_cast<unsigned char>(name[0])) != 0 &&
         std::ranges::all_of(name, fits) && !IsMember(Pascal(name)) && !IsMacro(Pascal(name)) &&
         name != "indexes";
}

// Returns null if there is none.
const char* FaultOfIndexedFields(const std::vector<std::string>& by,
                                 const std::vector<std::string>& order) {
  if (by.empty() && order.empty()) return "needs `by`, `order`, or both";
  if (order.size() > 1) return "can have only one field as its `order`";
  if (std::set(by.begin(), by.end()).size() < by.size()) return "names a field twice";
  return nullptr;
}

}  // namespace

bool Analysis::CanBeIndexed(const UsedType& used, IndexedAs as) const {
  const auto [type, within] = Resolve(used);
  if (type.isInterface()) return as == IndexedAs::kBy;
  if (!type.isStruct()) return !type.isList() && !type.isVoid() && !type.isAnyPointer();
  const uint64_t id = type.getStruct().getTypeId();
  if (id == capnp::typeId<schema::Optional<>>()) {
    const Bindings bindings = Bind(type.getStruct().getBrand(), within);
    return bindings != nullptr && bindings->contains(id) && CanBeIndexed(bindings->at(id)[0], as);
  }
  if (id == capnp::typeId<schema::ActorRef>()) return as == IndexedAs::kBy;
  return id == capnp::typeId<schema::Time>() || id == capnp::typeId<schema::Duration>() ||
         Find(schema_.Get(id).getAnnotations(), annotation::kBoxed).times > 0;
}

std::optional<Field> Analysis::IndexedField(Node state, const std::string& name, IndexedAs as) {
  const auto refuse = [&](const std::string& why) {
    schema_.Complain(
        state, "",
        "$Troupe.index of " + schema_.ShortName(state) + " names `" + name + "`, " + why);
    return std::nullopt;
  };
  for (const auto field : state.getStruct().getFields()) {
    if (field.getName() != name.c_str()) continue;
    if (field.isGroup() || field.getDiscriminantValue() != capnp::schema::Field::NO_DISCRIMINANT)
      return refuse("which is a group or belongs to a union: give the state a plain field for it");
    if (!CanBeIndexed({field.getSlot().getType(), nullptr}, as)) {
      return refuse(std::string("expected a number, Bool, enum, Text, Data, Time") +
                    (as == IndexedAs::kBy ? ", Duration or ref" : " or Duration") +
                    ", or an Optional of one");
    }
    if (as == IndexedAs::kOrder && Find(field.getAnnotations(), kSecretAnnotation).times > 0)
      return refuse("which is $Troupe.secret: the pages of a lookup would reveal its values");
    return MemberOf(NameOf(state), field);
  }
  return refuse("which is not one of its own fields");
}

void Analysis::AddIndexes(Node actor, Node state, Interface& out) {
  const auto complain = [&](const std::string& what) {
    schema_.Complain(state, "", "$Troupe.index of " + schema_.ShortName(state) + " " + what);
  };
  std::set<std::string> names;
  std::set<std::pair<std::vector<std::string>, std::vector<std::string>>> definitions;
  for (const auto annotation : state.getAnnotations()) {
    if (annotation.getId() != kIndexAnnotation) continue;
    const auto options = annotation.getValue().getStruct().getAs<schema::IndexOptions>();
    const std::string name =
        options.hasName() ? options.getName().cStr()
                          : DefaultNameOfIndex(options.getBy().cStr(), options.getOrder().cStr());
    const std::vector<std::string> by = NamesOfIndexedFields(options.getBy().cStr());
    const std::vector<std::string> order = NamesOfIndexedFields(options.getOrder().cStr());
    if (const char* fault = FaultOfIndexedFields(by, order)) return complain(fault);
    if (!definitions.emplace(by, order).second) return complain("declares " + name + " twice");
    if (!IsNameOfIndex(name))
      return complain("cannot have the name \"" + name + "\": choose one such as \"byCity\"");
    if (!names.insert(name).second)
      return complain("declares two indexes " + name + ": give one of them another `name`");
    Index& index = out.indexes.emplace_back(Index{Pascal(name), {}, std::nullopt});
    for (const std::string& field : by) {
      if (auto found = IndexedField(state, field, IndexedAs::kBy)) index.by.push_back(*found);
    }
    if (!order.empty()) index.order = IndexedField(state, order[0], IndexedAs::kOrder);
  }
  if (out.indexes.empty()) return;
  if (out.indexes.size() > kIndexesOfTypeMax)
    return complain("is given more than " + std::to_string(kIndexesOfTypeMax) + " times");
  if (FreeName(actor, "Indexes") != "Indexes")
    return complain("needs the name Indexes within " + out.name + ": rename that type");
  Declare(actor, "class Indexes;");
}

}  // namespace troupe::capnpc
