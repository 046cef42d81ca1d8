#include "troupe/actors/schemas/encode_schema.h"

#include <algorithm>
#include <set>
#include <vector>

#include "capnp/message.h"
#include "troupe/actors/schemas.capnp.h"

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

}  // namespace

Payload EncodeTypeSchema(capnp::InterfaceSchema interface, std::optional<capnp::StructSchema> state,
                         std::span<const MethodError> errors) {
  SchemaCollector collector;
  collector.Add(interface);
  if (state) collector.Add(*state);
  capnp::MallocMessageBuilder message;
  auto out = message.initRoot<wire::TypeSchema>();
  out.setInterface(interface.getProto().getId());
  if (state) out.setState(state->getProto().getId());
  auto listed = out.initErrors(static_cast<unsigned>(errors.size()));
  for (unsigned i = 0; i < listed.size(); ++i) {
    collector.Add(errors[i].schema);
    listed[i].setInterface(errors[i].interface_id);
    listed[i].setMethod(errors[i].method_id);
    listed[i].setId(errors[i].schema.getProto().getId());
  }
  auto nodes = out.initNodes(static_cast<unsigned>(collector.found().size()));
  for (unsigned i = 0; i < nodes.size(); ++i) {
    nodes.setWithCaveats(i, collector.found()[i].getProto());
  }
  return Payload::Of(message);
}

}  // namespace troupe
