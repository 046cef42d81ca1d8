#include "troupe/public_port/users/passed_refs.h"

#include "capnp/dynamic.h"
#include "troupe/actors/any_ref.h"
#include "troupe/actors/calls/ref_message.h"

namespace troupe {
namespace {

bool MayHaveRefs(capnp::Type type) {
  return type.isStruct() || type.isInterface() || type.isList();
}

void CollectRefs(const capnp::DynamicValue::Reader& value, std::set<ActorId>& out) {
  if (value.getType() == capnp::DynamicValue::CAPABILITY) {
    auto hook = capnp::ClientHook::from(value.as<capnp::DynamicCapability>());
    if (const ActorId* actor = FindActor(*hook)) out.insert(*actor);
    return;
  }
  if (value.getType() == capnp::DynamicValue::LIST) {
    const auto list = value.as<capnp::DynamicList>();
    if (!MayHaveRefs(list.getSchema().getElementType())) return;
    for (auto item : list) CollectRefs(item, out);
    return;
  }
  auto fields = value.as<capnp::DynamicStruct>();
  if (fields.getSchema().getProto().getId() == capnp::typeId<schema::ActorRef>()) {
    const ActorId actor = ReadActor(capnp::AnyStruct::Reader(fields).as<schema::ActorRef>());
    if (actor.type != 0) out.insert(actor);
    return;
  }
  for (auto field : fields.getSchema().getFields()) {
    if (MayHaveRefs(field.getType()) && fields.has(field)) CollectRefs(fields.get(field), out);
  }
}

}  // namespace

std::set<ActorId> RefsPassed(const Payload& params, capnp::StructSchema schema,
                             kj::Own<CallOrigin> origin) {
  std::set<ActorId> out;
  if (schema.getProto().getStruct().getPointerCount() == 0) return out;
  IncomingMessage message(params, kj::mv(origin));
  CollectRefs(message.root().getAs<capnp::DynamicStruct>(schema), out);
  return out;
}

}  // namespace troupe
