#include "troupe/testing/dynamic_text.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/ref.h"
#include "troupe/actors/schemas/secrets.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/runtime/hashed_id.h"

namespace troupe::testing {
namespace {

constexpr uint64_t kWordsMax = 4096;

struct Writer {
  const ActorNamer& name;
  const ListOrder order;

  std::string Any(capnp::DynamicValue::Reader value) const {
    switch (value.getType()) {
      case capnp::DynamicValue::STRUCT:
        return OfForm(value.as<capnp::DynamicStruct>());
      case capnp::DynamicValue::LIST:
        return List(value.as<capnp::DynamicList>());
      case capnp::DynamicValue::CAPABILITY:
        return Ref(value.as<capnp::DynamicCapability>());
      default:
        return kj::str(value).cStr();
    }
  }

  // Shows the structs that C++ does not show as the values that they stand for.
  std::string OfForm(capnp::DynamicStruct::Reader value) const {
    switch (const ValueForm form = FormOf(value.getSchema())) {
      case ValueForm::kPlain:
        break;
      case ValueForm::kBox:
        return Any(Unboxed(capnp::DynamicValue::Reader(value)));
      case ValueForm::kOptional:
        if (const auto inner = ReadOptional(value)) return Any(*inner);
        return "none";
      case ValueForm::kMap:
      case ValueForm::kSet:
        return Entries(value, form);
      case ValueForm::kTime:
        return FormatSpan(form, ReadSpan(value));
      case ValueForm::kDuration:
        return absl::FormatDuration(ReadSpan(value));
    }
    return Struct(value);
  }

  std::string Entries(capnp::DynamicStruct::Reader value, ValueForm form) const {
    const capnp::StructSchema schema = value.getSchema();
    std::vector<std::string> entries;
    for (auto item : value.get(EntriesOf(schema)).as<capnp::DynamicList>()) {
      const auto entry = item.as<capnp::DynamicStruct>();
      entries.push_back(Any(entry.get(EntryKeyOf(schema))));
      if (form == ValueForm::kMap)
        absl::StrAppend(&entries.back(), ": ", Any(entry.get(EntryValueOf(schema))));
    }
    if (order == ListOrder::kSorted) std::sort(entries.begin(), entries.end());
    return absl::StrCat("{", absl::StrJoin(entries, ", "), "}");
  }

  std::string Struct(capnp::DynamicStruct::Reader value) const {
    std::vector<std::string> fields;
    auto add = [&](capnp::StructSchema::Field field) {
      std::string text = Any(value.get(field));
      // Tests compare these texts to find what has changed, so different secrets must differ.
      if (IsSecret(field))
        text = absl::StrFormat("<secret %08x>", static_cast<uint32_t>(HashedId(text).lo));
      fields.push_back(absl::StrCat(field.getProto().getName().cStr(), " = ", text));
    };
    for (auto field : value.getSchema().getNonUnionFields()) {
      if (value.has(field) || FormOf(field.getType()) != ValueForm::kPlain) add(field);
    }
    KJ_IF_MAYBE (which, value.which()) add(*which);
    return absl::StrCat("(", absl::StrJoin(fields, ", "), ")");
  }

  std::string List(capnp::DynamicList::Reader value) const {
    std::vector<std::string> elements;
    for (auto element : value) elements.push_back(Any(element));
    if (order == ListOrder::kSorted) std::sort(elements.begin(), elements.end());
    return absl::StrCat("[", absl::StrJoin(elements, ", "), "]");
  }

  std::string Ref(capnp::DynamicCapability::Client value) const {
    auto hook = capnp::ClientHook::from(kj::mv(value));
    const ActorId* actor = FindActor(*hook);
    return actor == nullptr ? "a capability" : name(*actor);
  }
};

}  // namespace

std::string TextOf(capnp::DynamicStruct::Reader value, const ActorNamer& name, ListOrder order) {
  return Writer{name, order}.Struct(value);
}

std::string TextOf(capnp::AnyPointer::Reader value, capnp::StructSchema schema,
                   const ActorNamer& name, ListOrder order) {
  const auto words = value.targetSize().wordCount;
  if (words > kWordsMax) return absl::StrCat("(", words * 8, " bytes)");
  return TextOf(value.getAs<capnp::DynamicStruct>(schema), name, order);
}

}  // namespace troupe::testing
