#include "troupe/actors/schemas/schema_outline.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "capnp/any.h"
#include "capnp/message.h"
#include "troupe/actors/names/renamed.h"
#include "troupe/actors/schemas/state_index.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/map/outline.h"
#include "troupe/runtime/fnv.h"

namespace troupe {
namespace {

// Returns a hash of a field's default value, or "-" for zero, null and empty texts. The outline
// needs it because Cap'n Proto stores a number XORed with its default, so another default changes
// every stored value.
std::string DefaultOf(capnp::schema::Value::Reader value) {
  const capnp::AnyStruct::Reader any(value);
  const auto data = any.getDataSection();
  const bool zero = std::all_of(data.begin() + std::min<size_t>(2, data.size()), data.end(),
                                [](kj::byte byte) { return byte == 0; });  // Without the tag.
  auto pointers = capnp::AnyStruct::Reader(any).getPointerSection();
  const bool empty = pointers.size() == 0 || pointers[0].isNull() ||
                     (value.isText() && value.getText().size() == 0) ||
                     (value.isData() && value.getData().size() == 0);
  if (zero && empty) return "-";
  const auto words = capnp::canonicalize(value);
  return absl::StrCat(absl::Hex(Fnv1a({words.asChars().begin(), words.asChars().size()})));
}

std::string Quoted(const std::string& name) {
  return absl::StrCat("\"", absl::CEscape(name), "\"");
}

class Writer {
 public:
  Writer() { out_.declares_renames = true; }

  void AddRoot(const std::string& use, capnp::Schema schema) { out_.roots[use] = Use(schema); }
  void AddMap(const std::string& name, const std::string& code) {
    out_.maps[Quoted(name)] = {code.empty() ? OutlineParts::kAnyCode : code};
  }
  void AddIndex(uint64_t id) { out_.indexes.insert(id); }
  void SetVersion(uint32_t version) { out_.version = version; }
  void AddInterface(capnp::InterfaceSchema schema) {
    AddRoot(absl::StrCat("interface ", absl::Hex(schema.getProto().getId())), schema);
    for (auto parent : schema.getSuperclasses()) AddInterface(parent);
  }

  // Writes the roots first, then the types that they use, and so on. So if the text is too long,
  // only types that are far from the roots are cut off. The text takes at most half of the size
  // limit, because the cluster map merges the outlines of later programs into it.
  std::string Finish() {
    constexpr size_t kBytesMax = kOutlineBytesMax / 2;
    while (out_.declarations.size() < std::min(used_.size(), kBytesMax / 16)) {
      out_.declarations.push_back(Declare(used_[out_.declarations.size()]));
    }
    std::string text = out_.ToText();
    if (text.size() > kBytesMax) text.resize(text.rfind('\n', kBytesMax - 1) + 1);
    return text;
  }

  const std::vector<capnp::InterfaceSchema>& refs() const { return refs_; }

 private:
  using Declaration = OutlineParts::Declaration;
  struct Group {
    std::string prefix;  // Of the names of its fields, such as "power.".
    std::set<std::string> former_names;
  };

  // Returns the name by which the outline refers to `schema`, such as "#3". A generic struct is
  // declared once for each list of arguments.
  std::string Use(capnp::Schema schema) {
    const auto at = std::find(used_.begin(), used_.end(), schema);
    const auto index = at - used_.begin();
    if (at == used_.end()) used_.push_back(schema);
    return absl::StrCat("#", index);
  }

  Declaration Declare(capnp::Schema schema) {
    Declaration out{'s', schema.getShortDisplayName().cStr()};
    if (schema.getProto().isInterface()) {
      out.kind = 'i';
      for (auto method : schema.asInterface().getMethods()) {
        out.items[method.getOrdinal()] = {
            .name = method.getProto().getName().cStr(),
            .types = {Use(method.getParamType()), Use(method.getResultType())},
            .other_names = FormerNames(method.getProto().getAnnotations())};
      }
    } else if (schema.getProto().isEnum()) {
      out.kind = 'e';
      for (auto one : schema.asEnum().getEnumerants()) {
        out.items[one.getOrdinal()] = {.name = one.getProto().getName().cStr(),
                                       .other_names = FormerNames(one.getProto().getAnnotations())};
      }
    } else {
      // A box means the same as any other struct with this field.
      const ValueForm form = FormOf(schema.asStruct());
      if (form != ValueForm::kPlain && form != ValueForm::kBox)
        out.name.insert(0, Declaration::kBuiltIn);
      AddFields(schema.asStruct(), {}, "", out);
    }
    return out;
  }

  // Fields of groups are numbered together with the struct's own fields. `branch` lists the tags of
  // the unions around `schema`.
  void AddFields(capnp::StructSchema schema, const Group& group, const std::string& branch,
                 Declaration& out) {
    for (auto field : schema.getFields()) {
      const auto proto = field.getProto();
      const std::string name = absl::StrCat(group.prefix, proto.getName().cStr());
      std::set<std::string> former = FormerNames(proto.getAnnotations());
      for (const std::string& former_group : group.former_names)
        former.insert(absl::StrCat(former_group, ".", proto.getName().cStr()));
      std::string tags = branch;
      const uint16_t tag = proto.getDiscriminantValue();
      if (tag != capnp::schema::Field::NO_DISCRIMINANT)
        absl::StrAppend(&tags, "/", schema.getProto().getStruct().getDiscriminantOffset(), "=",
                        tag);
      if (proto.isGroup()) {
        AddFields(field.getType().asStruct(), {name + ".", former}, tags, out);
        continue;
      }
      const auto ordinal = proto.getOrdinal();  // Parameters have no number, only a position.
      out.items[ordinal.isExplicit() ? ordinal.getExplicit() : field.getIndex()] = {
          name,
          {TypeOf(field.getType())},
          absl::StrCat(proto.getSlot().getOffset(), tags),
          DefaultOf(proto.getSlot().getDefaultValue()),
          false,
          std::move(former)};
    }
  }

  std::string TypeOf(capnp::Type type) {
    if (type.isList()) return "*" + TypeOf(type.asList().getElementType());
    if (type.isStruct()) return Use(type.asStruct());
    if (type.isEnum()) return Use(type.asEnum());
    if (type.isInterface()) refs_.push_back(type.asInterface());
    return absl::StrCat(static_cast<int>(type.which()));
  }

  OutlineParts out_;
  std::vector<capnp::Schema> used_;  // In the order of their declarations.
  std::vector<capnp::InterfaceSchema> refs_;
};

SchemaOutline Hashed(std::string text) {
  const uint64_t hash = Fnv1a(text);
  return {std::move(text), hash};
}

void AddReads(capnp::InterfaceSchema schema, SchemaOutline& outline) {
  constexpr uint64_t kReadOnly = 0xc0f8a7b2d3e41596;  // As in troupe.capnp.
  for (const auto method : schema.getMethods()) {
    for (const auto annotation : method.getProto().getAnnotations()) {
      if (annotation.getId() == kReadOnly)
        outline.reads.emplace_back(schema.getProto().getId(), method.getOrdinal());
    }
  }
  for (const auto parent : schema.getSuperclasses()) AddReads(parent, outline);
}

}  // namespace

SchemaOutline OutlineOf(capnp::InterfaceSchema schema) {
  return Hashed(OutlineOfType(schema, std::nullopt));
}

Outlines OutlinesFrom(capnp::InterfaceSchema schema) {
  constexpr size_t kInterfacesMax = 64;
  Outlines out;
  std::vector<capnp::InterfaceSchema> found = {schema};
  for (size_t i = 0; i < found.size() && out.size() < kInterfacesMax; ++i) {
    const uint64_t id = found[i].getProto().getId();
    if (out.contains(id)) continue;
    Writer writer;
    writer.AddInterface(found[i]);
    out[id] = Hashed(writer.Finish());
    AddReads(found[i], out[id]);
    found.insert(found.end(), writer.refs().begin(), writer.refs().end());
  }
  return out;
}

std::string OutlineOfType(capnp::InterfaceSchema interface,
                          std::optional<capnp::StructSchema> state,
                          const std::map<std::string, capnp::StructSchema>& stored,
                          const std::map<std::string, std::string>& maps, uint32_t state_version,
                          std::vector<capnp::Schema> by_id) {
  Writer writer;
  writer.SetVersion(state_version);
  for (const auto& [name, code] : maps) writer.AddMap(name, code);
  writer.AddInterface(interface);
  if (state) {
    writer.AddRoot("state", *state);
    for (const StateIndex& index : IndexesOf(*state)) writer.AddIndex(index.id);
  }
  for (const auto& [name, schema] : stored) writer.AddRoot(RootOfStored(name), schema);
  // The order in which a program lists them depends on its linker.
  std::ranges::sort(by_id, {}, [](capnp::Schema schema) { return schema.getProto().getId(); });
  for (const capnp::Schema schema : by_id)
    writer.AddRoot(absl::StrCat(OutlineParts::kById, absl::Hex(schema.getProto().getId())), schema);
  return writer.Finish();
}

std::string RootOfStored(const std::string& name) { return "value of " + Quoted(name); }

}  // namespace troupe
