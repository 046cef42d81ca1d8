#include "troupe/actors/schemas/state_index.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/index_name.h"
#include "troupe/actors/troupe.capnp.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/hashed_id.h"

namespace troupe {
namespace {

capnp::StructSchema::Field IndexedField(capnp::StructSchema state, const std::string& name) {
  KJ_IF_MAYBE (field, state.findFieldByName(name.c_str())) {
    const auto proto = field->getProto();
    if (proto.isSlot() && proto.getDiscriminantValue() == capnp::schema::Field::NO_DISCRIMINANT)
      return *field;
  }
  Throw(Failed(absl::StrCat("$Troupe.index of ", state.getShortDisplayName().cStr(), " names `",
                            name, "`, expected one of its fields outside groups and unions")));
}

}  // namespace

std::vector<StateIndex> IndexesOf(capnp::StructSchema state) {
  std::vector<StateIndex> indexes;
  for (const auto annotation : state.getProto().getAnnotations()) {
    if (annotation.getId() != kIndexAnnotation) continue;
    const auto options = annotation.getValue().getStruct().getAs<schema::IndexOptions>();
    const std::string by = options.getBy().cStr();
    const std::string order = options.getOrder().cStr();
    StateIndex& index = indexes.emplace_back();
    index.name = options.hasName() ? options.getName().cStr() : DefaultNameOfIndex(by, order);
    std::string numbers;
    for (const std::string& name : NamesOfIndexedFields(by)) {
      index.by.push_back(IndexedField(state, name));
      absl::StrAppend(&numbers, index.by.back().getProto().getOrdinal().getExplicit(), " ");
    }
    for (const std::string& name : NamesOfIndexedFields(order)) {
      index.order = IndexedField(state, name);
      absl::StrAppend(&numbers, "order ", index.order->getProto().getOrdinal().getExplicit());
    }
    index.id = HashedId(numbers).lo;
  }
  return indexes;
}

}  // namespace troupe
