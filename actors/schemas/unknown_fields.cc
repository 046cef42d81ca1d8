#include "troupe/actors/schemas/unknown_fields.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "capnp/schema.capnp.h"
#include "troupe/actors/schemas/schema_outline.h"
#include "troupe/membership/map/outline.h"

// The layout of structs: https://capnproto.org/encoding.html

namespace troupe {
namespace {

constexpr uint8_t kTagBits = 16;

// Returns the number at `offset`, in multiples of `bits`. A struct that is too short has zeros.
uint64_t ReadBits(capnp::AnyStruct::Reader in, uint64_t offset, uint8_t bits) {
  const auto data = in.getDataSection();
  const uint64_t first = offset * bits;
  if (bits == 0 || first + bits > data.size() * 8) return 0;
  if (bits == 1) return (data[first / 8] >> (first % 8)) & 1;
  uint64_t value = 0;
  for (size_t i = bits / 8; i-- > 0;) value = value << 8 | data[first / 8 + i];
  return value;
}

// Copies one number between structs of the same size. Returns false if the number is zero.
bool CopyBits(capnp::AnyStruct::Reader from, capnp::AnyStruct::Builder to, uint64_t offset,
              uint8_t bits) {
  const uint64_t value = ReadBits(from, offset, bits), first = offset * bits;
  if (value == 0) return false;
  auto data = to.getDataSection();
  for (size_t i = 0; i * 8 < bits; ++i)
    data[first / 8 + i] |= static_cast<kj::byte>(value >> (i * 8) << (first % 8));
  return true;
}

capnp::AnyPointer::Reader PointerAt(capnp::AnyStruct::Reader in, uint64_t index) {
  auto pointers = in.getPointerSection();
  return index < pointers.size() ? pointers[static_cast<unsigned>(index)]
                                 : capnp::AnyPointer::Reader();
}

}  // namespace

// Walks through both outlines side by side, and makes a Struct of each pair of declarations.
class UnknownFields::Comparison {
 public:
  Comparison(std::string_view own, std::string_view of_cluster)
      : own_(OutlineParts::Parse(own)), cluster_(OutlineParts::Parse(of_cluster)) {}

  std::unique_ptr<const UnknownFields> Run() {
    auto out = std::make_unique<UnknownFields>();
    for (const auto& [use, type] : own_.roots) {
      const auto theirs = cluster_.roots.find(use);
      if (theirs == cluster_.roots.end()) continue;
      const Declaration *all = cluster_.Find(theirs->second), *known = own_.Find(type);
      if (IsStruct(all) && IsStruct(known)) out->roots_[use] = IndexOf(all, known);
    }
    std::vector<Struct>& structs = out->structs_;
    while (structs.size() < pairs_.size()) structs.push_back(Describe(pairs_[structs.size()]));
    Prune(structs);
    std::erase_if(out->roots_,
                  [&](const auto& root) { return structs[root.second].any_unknown.empty(); });
    return out->roots_.empty() ? nullptr : std::move(out);
  }

 private:
  using Declaration = OutlineParts::Declaration;
  using Item = OutlineParts::Item;
  using Pair = std::pair<const Declaration*, const Declaration*>;  // The cluster's, and ours.
  using Type = capnp::schema::Type;

  static bool IsStruct(const Declaration* one) { return one != nullptr && one->kind == 's'; }

  int IndexOf(const Declaration* all, const Declaration* known) {
    const auto [at, fresh] = indexes_.emplace(Pair(all, known), static_cast<int>(pairs_.size()));
    if (fresh) pairs_.push_back(at->first);
    return at->second;
  }

  Struct Describe(Pair pair) {
    const auto [all, known] = pair;
    std::vector<std::string> known_branches;  // Such as "/2=1/5=0/".
    for (const auto& [number, item] : all->items) {
      if (known->items.contains(number)) known_branches.push_back(BranchOf(item));
    }
    const auto is_known = [&](const std::string& start) {
      return std::ranges::any_of(known_branches,
                                 [&](const std::string& one) { return one.starts_with(start); });
    };
    Struct out;
    for (const auto& [number, item] : all->items) {
      const auto ours = known->items.find(number);
      Field field;
      field.name = absl::StrCat(all->name, ".", item.name);
      if (item.types.size() != 1 || !ReadPlace(item.place, field)) continue;
      if (ours != known->items.end()) {
        if (ours->second.types.size() != 1) continue;
        if (FollowKnown(item.types[0], ours->second.types[0], field)) out.fields.push_back(field);
        continue;
      }
      if (!ReadType(item.types[0], field)) continue;
      // Without its empty text or its duration of zero, such a field would have its default again.
      if (item.value != Item().value && field.kind != Field::Kind::kData)
        field.kind = Field::Kind::kOtherPointer;
      std::string branch = "/";
      for (const Tag& tag : field.tags) {
        absl::StrAppend(&branch, tag.offset, "=");
        field.is_in_known_union |= is_known(branch);
        absl::StrAppend(&branch, tag.value, "/");
        field.is_new_member |= tag.value != 0 && !is_known(branch);
      }
      out.any_unknown = field.name;
      out.fields.push_back(std::move(field));
    }
    return out;
  }

  static std::string BranchOf(const Item& item) {
    return item.place.substr(std::min(item.place.find('/'), item.place.size())) + "/";
  }

  static bool ReadPlace(const std::string& place, Field& field) {
    const std::vector<std::string> parts = absl::StrSplit(place, absl::ByAnyChar("/="));
    std::vector<uint32_t> numbers(parts.size());
    for (size_t i = 0; i < parts.size(); ++i) {
      if (!absl::SimpleAtoi(parts[i], &numbers[i])) return false;
    }
    field.offset = numbers[0];
    for (size_t i = 1; i + 1 < numbers.size(); i += 2)
      field.tags.push_back({numbers[i], static_cast<uint16_t>(numbers[i + 1])});
    return true;
  }

  // Sets the kind and width of an unknown field. Returns false if its declaration was cut off a
  // long outline.
  bool ReadType(const std::string& type, Field& field) {
    using enum Field::Kind;
    static constexpr uint8_t kBits[] = {0, 1, 8, 16, 32, 64, 8, 16, 32, 64, 32, 64};  // Type::Which
    const Declaration* declaration = cluster_.Find(type);
    unsigned which = 0;
    if (type.starts_with('*')) {
      field.kind = kList;
    } else if (IsStruct(declaration)) {
      field.kind = kStruct;
      field.inner = IndexOf(declaration, &nothing_);
    } else if (declaration != nullptr) {
      field.bits = kTagBits;  // An enum.
    } else if (!absl::SimpleAtoi(type, &which)) {
      return false;
    } else if (which < std::size(kBits)) {
      field.bits = kBits[which];
    } else {
      field.kind = which == Type::TEXT ? kText : which == Type::DATA ? kList : kOtherPointer;
    }
    return true;
  }

  // Sets the struct to which a known field leads. Returns false if this program decodes no struct
  // there, so that the field can hide no unknown ones.
  bool FollowKnown(std::string type, std::string own_type, Field& field) {
    for (; type.starts_with('*') && own_type.starts_with('*'); ++field.lists) {
      type.erase(0, 1);
      own_type.erase(0, 1);
    }
    const Declaration *all = cluster_.Find(type), *known = own_.Find(own_type);
    // A list of values may have become a list of structs whose first field is such a value.
    if (field.lists > 0 && !own_type.starts_with('#')) known = &first_field_;
    if (!IsStruct(all) || !IsStruct(known)) return false;
    field.is_known = true;
    field.inner = IndexOf(all, known);
    return true;
  }

  // Removes the known fields below which nothing is unknown, so that no search enters them.
  static void Prune(std::vector<Struct>& structs) {
    const auto unknown_below = [&](const Field& field) {
      return field.is_known ? structs[field.inner].any_unknown : field.name;
    };
    for (bool changed = true; std::exchange(changed, false);) {  // Structs may contain each other.
      for (Struct& one : structs) {
        for (size_t i = 0; i < one.fields.size() && one.any_unknown.empty(); ++i)
          changed |= !(one.any_unknown = unknown_below(one.fields[i])).empty();
      }
    }
    for (Struct& one : structs)
      std::erase_if(one.fields, [&](const Field& field) { return unknown_below(field).empty(); });
  }

  const OutlineParts own_, cluster_;
  const Declaration nothing_{'s', ""}, first_field_{'s', "", {{0, Item{}}}};
  std::vector<Pair> pairs_;
  std::map<Pair, int> indexes_;
};

std::unique_ptr<const UnknownFields> UnknownFields::Compare(std::string_view own,
                                                            std::string_view of_cluster) {
  return own == of_cluster ? nullptr : Comparison(own, of_cluster).Run();
}

const UnknownFields::Struct* UnknownFields::FindRoot(const std::string& use) const {
  const auto root = roots_.find(use);
  return root == roots_.end() ? nullptr : &structs_[root->second];
}

std::string UnknownFields::AnyInStored(const std::string& name) const {
  const Struct* root = FindRoot(RootOfStored(name));
  return root == nullptr ? "" : root->any_unknown;
}

bool UnknownFields::CopyKeepable(capnp::AnyStruct::Reader state,
                                 capnp::AnyStruct::Builder to) const {
  const Struct* root = FindRoot("state");
  if (root == nullptr) return false;
  bool any = false;
  for (const Field& field : root->fields) {
    if (field.is_known || field.is_in_known_union || !IsSelected(field, state)) continue;
    for (const Tag& tag : field.tags) any |= CopyBits(state, to, tag.offset, kTagBits);
    if (field.kind == Field::Kind::kData) {
      any |= CopyBits(state, to, field.offset, field.bits);
    } else if (const auto pointer = PointerAt(state, field.offset); !pointer.isNull()) {
      to.getPointerSection()[static_cast<unsigned>(field.offset)].set(pointer);
      any = true;
    }
  }
  return any;
}

std::string UnknownFields::FindUnkeepable(capnp::AnyStruct::Reader state, Search search) const {
  const Struct* root = FindRoot("state");
  if (root == nullptr) return "";
  for (const Field& field : root->fields) {
    if (!field.is_known && !field.is_in_known_union) continue;
    if (const Field* found = FindAt(field, state, search)) return found->name;
  }
  return "";
}

bool UnknownFields::IsSelected(const Field& field, capnp::AnyStruct::Reader in) {
  return std::ranges::all_of(
      field.tags, [&](const Tag& tag) { return ReadBits(in, tag.offset, kTagBits) == tag.value; });
}

const UnknownFields::Field* UnknownFields::FindIn(const Struct& layout, capnp::AnyStruct::Reader in,
                                                  Search search) const {
  for (const Field& field : layout.fields) {
    if (const Field* found = FindAt(field, in, search)) return found;
  }
  return nullptr;
}

const UnknownFields::Field* UnknownFields::FindAt(const Field& field, capnp::AnyStruct::Reader in,
                                                  Search search) const {
  if (!IsSelected(field, in)) return nullptr;
  if (field.is_known)
    return FindBelow(structs_[field.inner], PointerAt(in, field.offset), field.lists, search);
  if (search == Search::kUnionMembers)
    return field.is_new_member && field.is_in_known_union ? &field : nullptr;
  const auto has_value = [&] {
    const auto pointer = PointerAt(in, field.offset);
    switch (field.kind) {
      case Field::Kind::kData:
        return ReadBits(in, field.offset, field.bits) != 0;
      case Field::Kind::kText:
        return pointer.getAs<capnp::Text>().size() > 0;
      case Field::Kind::kList:
        return pointer.getAs<capnp::AnyList>().size() > 0;
      case Field::Kind::kStruct:
        return FindBelow(structs_[field.inner], pointer, 0, search) != nullptr;
      case Field::Kind::kOtherPointer:
        break;
    }
    return !pointer.isNull();
  };
  return field.is_new_member || has_value() ? &field : nullptr;
}

// The reader's limit on nesting bounds the recursion.
const UnknownFields::Field* UnknownFields::FindBelow(const Struct& layout,
                                                     capnp::AnyPointer::Reader in, size_t lists,
                                                     Search search) const {
  if (in.isNull()) return nullptr;
  if (lists == 0) return FindIn(layout, in.getAs<capnp::AnyStruct>(), search);
  for (const auto element : in.getAs<capnp::AnyList>().as<capnp::List<capnp::AnyStruct>>()) {
    // A list of lists reads as a list of structs with one pointer.
    const Field* found = lists == 1 ? FindIn(layout, element, search)
                                    : FindBelow(layout, PointerAt(element, 0), lists - 1, search);
    if (found != nullptr) return found;
  }
  return nullptr;
}

}  // namespace troupe
