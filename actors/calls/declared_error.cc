#include "troupe/actors/declared_error.h"

#include "absl/strings/str_cat.h"
#include "capnp/dynamic.h"
#include "troupe/actors/schemas/secrets.h"
#include "troupe/rpc/payload.h"
#include "troupe/rpc/segments.h"
#include "troupe/rpc/status.h"

namespace troupe::internal {

kj::Exception MakeDeclared(const ErrorClass& known, capnp::StructSchema schema,
                           capnp::MessageBuilder& value) {
  const auto root = value.getRoot<capnp::DynamicStruct>(schema).asReader();
  const char* const name = schema.getShortDisplayName().cStr();
  const Payload encoded = Payload::Of(value);
  if (encoded.size_bytes() > kErrorValueBytesMax || root.totalSize().capCount > 0) {
    Throw(Failed(absl::StrCat("the error ", name, " cannot be sent: expected no refs and at most ",
                              kErrorValueBytesMax, " bytes; it has ", encoded.size_bytes())));
  }
  kj::Exception error = CalleeError(kj::Exception::Type::FAILED, name + TextWithoutSecrets(root));
  AttachValue(error, {known.id, std::string(encoded.bytes())}, &known);
  return error;
}

void ReadDeclared(const kj::Exception& error, uint64_t id,
                  kj::FunctionParam<void(capnp::AnyPointer::Reader)> read) {
  const auto value = FindValue(error);
  if (!value || value->id != id) return;
  const auto words = CopyWords(std::string_view(value->message));
  capnp::FlatArrayMessageReader message(FewSegments(words));
  read(message.getRoot<capnp::AnyPointer>());
}

}  // namespace troupe::internal
