#include "troupe/actors/schemas/encode_schema.h"

#include <algorithm>
#include <set>
#include <vector>

#include "capnp/message.h"
#include "troupe/actors/registry.h"
#include "troupe/actors/schemas.capnp.h"
#include "troupe/rpc/message_bytes.h"

namespace troupe {
namespace {

// Collects a type and all types that it uses.
class SchemaCollector {
 public:
  void Add(capnp::InterfaceSchema schema) {
    if (!IsNew(schema)) return;
    for (auto parent : schema.getSuperclasses()) Add(parent);
    for (auto method : schema.getMethods()) {
      Add(method.getParamType());
      Add(method.getResultType());
    }
  }
  void Add(capnp::StructSchema schema) {
    if (!IsNew(schema)) return;
    for (auto field : schema.getFields()) Add(field.getType());
  }
  const std::vector<capnp::Schema>& found() const { return found_; }

 private:
  // A generic struct is listed once, but visited for each list of arguments.
  bool IsNew(capnp::Schema schema) {
    if (std::find(visited_.begin(), visited_.end(), schema) != visited_.end()) return false;
    visited_.push_back(schema);
    if (ids_.insert(schema.getProto().getId()).second) found_.push_back(schema);
    return true;
  }
  void Add(capnp::Type type) {
    while (type.isList()) type = type.asList().getElementType();
    if (type.isStruct()) Add(type.asStruct());
    if (type.isInterface()) Add(type.asInterface());
    if (type.isEnum()) IsNew(type.asEnum());
  }

  std::vector<capnp::Schema> visited_;
  std::set<uint64_t> ids_;
  std::vector<capnp::Schema> found_;
};

void AddStored(const ActorType& type, SchemaCollector& collector, wire::TypeSchema::Builder out) {
  if (type.state) {
    collector.Add(*type.state);
    out.setState(type.state->getProto().getId());
  }
  out.setStateVersion(type.options.state_version);
  std::map<std::string, std::string> codes = type.stored.maps;
  for (const auto& [name, values] : type.stored.by_name) codes.try_emplace(name);
  auto maps = out.initMaps(static_cast<unsigned>(codes.size()));
  for (unsigned next = 0; const auto& [name, code] : codes) {
    auto map = maps[next++];
    map.setName(DataOf(name));
    map.setCode(code.c_str());
    const auto values = type.stored.by_name.find(name);
    if (values == type.stored.by_name.end()) continue;
    collector.Add(values->second);
    map.setValues(values->second.getProto().getId());
  }
}

void AddErrors(const ActorType& type, SchemaCollector& collector, wire::TypeSchema::Builder out) {
  auto listed = out.initErrors(static_cast<unsigned>(type.errors.size()));
  for (unsigned i = 0; i < listed.size(); ++i) {
    const MethodError& error = type.errors[i];
    collector.Add(error.schema);
    listed[i].setInterface(error.interface_id);
    listed[i].setMethod(error.method_id);
    listed[i].setId(error.schema.getProto().getId());
  }
}

// `type` may be null.
Payload EncodeSchemaOf(capnp::InterfaceSchema interface, const ActorType* type) {
  SchemaCollector collector;
  collector.Add(interface);
  capnp::MallocMessageBuilder message;
  auto out = message.initRoot<wire::TypeSchema>();
  out.setInterface(interface.getProto().getId());
  if (type != nullptr) {
    AddStored(*type, collector, out);
    AddErrors(*type, collector, out);
  }
  auto nodes = out.initNodes(static_cast<unsigned>(collector.found().size()));
  for (unsigned i = 0; i < nodes.size(); ++i) {
    nodes.setWithCaveats(i, collector.found()[i].getProto());
  }
  return Payload::Of(message);
}

}  // namespace

Payload EncodeTypeSchema(const ActorType& type) { return EncodeSchemaOf(type.interface, &type); }
Payload EncodeTypeSchema(capnp::InterfaceSchema interface) {
  return EncodeSchemaOf(interface, nullptr);
}

}  // namespace troupe
