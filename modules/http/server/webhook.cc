#include "troupe/http/server/webhook.h"

#include "absl/strings/str_cat.h"
#include "capnp/dynamic.h"
#include "capnp/schema.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/troupe.capnp.h"
#include "troupe/rpc/status.h"

namespace troupe {

Payload WebhookParams(const HttpRequest& request, std::string_view body,
                      const TypeSchema::Method& method) {
  OutgoingMessage message;
  const auto schema = method.schema.getParamType();
  auto params = message.root().initAs<capnp::DynamicStruct>(schema);
  for (auto field : schema.getFields()) {
    const auto type = field.getType();
    const uint64_t wanted = capnp::typeId<schema::HttpRequest>();
    if (!type.isStruct() || type.asStruct().getProto().getId() != wanted) continue;
    auto out = params.init(field).as<capnp::DynamicStruct>();
    out.set("query", capnp::Text::Reader(request.query_text.c_str(), request.query_text.size()));
    out.set("body",
            capnp::Data::Reader(reinterpret_cast<const kj::byte*>(body.data()), body.size()));
    auto headers =
        out.init("headers", static_cast<unsigned>(request.headers.size())).as<capnp::DynamicList>();
    for (unsigned i = 0; i < headers.size(); ++i) {
      const auto& [name, value] = request.headers[i];
      auto header = headers[i].as<capnp::DynamicStruct>();
      header.set("name", capnp::Text::Reader(name.c_str(), name.size()));
      header.set("value", capnp::Text::Reader(value.c_str(), value.size()));
    }
    return message.Take();
  }
  Throw(Failed(absl::StrCat("method ", method.name,
                            " cannot receive webhooks: it needs a parameter of the type "
                            "Troupe.HttpRequest")));
  KJ_UNREACHABLE;
}

}  // namespace troupe
