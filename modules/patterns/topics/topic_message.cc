#include "troupe/patterns/topics/topic_message.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/patterns/group.capnp.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr size_t kEmptyElementsMax = 256;  // Elements of lists that take no room in a message.

void VisitPointers(capnp::AnyPointer::Reader pointer) {
  const auto visit = [](capnp::AnyStruct::Reader value) {
    for (auto inner : value.getPointerSection()) VisitPointers(inner);
  };
  if (pointer.isStruct()) return visit(pointer.getAs<capnp::AnyStruct>());
  if (!pointer.isList()) return;
  auto list = pointer.getAs<capnp::AnyList>();
  if (list.getElementSize() < capnp::ElementSize::POINTER) return;
  for (auto element : list.as<capnp::List<capnp::AnyStruct>>()) visit(element);
}

bool IsMethodOf(capnp::InterfaceSchema language, const TopicMessage& message) {
  KJ_IF_MAYBE (interface, language.findSuperclass(message.interface_id))
    return message.method_id < interface->getMethods().size();
  return false;
}

}  // namespace

TopicMessage MissedNotice(const std::string& topic, uint64_t count, uint64_t next) {
  OutgoingMessage message;
  auto params = message.root().initAs<schema::Listener::MissedParams>();
  params.setTopic(kj::StringPtr(topic.c_str(), topic.size()));
  params.setCount(count);
  params.setNext(next);
  return {capnp::typeId<schema::Listener>(), 0, message.Take()};
}

void WriteMessage(const TopicMessage& message, schema::TopicMessage::Builder out) {
  out.setInterface(message.interface_id);
  out.setMethod(message.method_id);
  out.setParams(message.params.words().asBytes());
}

TopicMessage ReadMessage(schema::TopicMessage::Reader in) {
  const auto bytes = in.getParams();
  // The cast is safe, because Cap'n Proto aligns data fields to a word boundary.
  const auto words = kj::arrayPtr(reinterpret_cast<const capnp::word*>(bytes.begin()),
                                  bytes.size() / sizeof(capnp::word));
  CheckMessage(words);
  return {in.getInterface(), in.getMethod(), Payload::Copy(words)};
}

void CheckPublishable(const TopicMessage& message) {
  for (const uint64_t own : {kActivationInterface, capnp::typeId<schema::Topic>(),
                             capnp::typeId<schema::Group>(), capnp::typeId<schema::Listener>()}) {
    if (message.interface_id != own) continue;
    Throw(Failed(absl::StrCat("interface @0x", absl::Hex(own), " is not for messages of topics")));
  }
}

void CheckMessageOfClient(const TopicMessage& message,
                          const std::optional<capnp::InterfaceSchema>& language) {
  if (language && !IsMethodOf(*language, message)) {
    Throw(Failed(absl::StrCat("method ", message.method_id, " of interface @0x",
                              absl::Hex(message.interface_id),
                              " is not a message of this topic; expected a method of ",
                              language->getShortDisplayName().cStr())));
  }
  try {
    capnp::ReaderOptions limits;
    limits.traversalLimitInWords = 4 * message.params.words().size() + kEmptyElementsMax;
    capnp::FlatArrayMessageReader reader(message.params.words(), limits);
    VisitPointers(reader.getRoot<capnp::AnyPointer>());
  } catch (const kj::Exception& error) {
    Throw(Failed(absl::StrCat("the parameters of a message are malformed: ", Words(error))));
  }
}

}  // namespace troupe
