#include "troupe/actors/webhook_request.h"

#include "absl/strings/match.h"
#include "troupe/actors/calls/values.h"

namespace troupe {
namespace {

struct WebhookHeaderCodec {
  using Value = std::pair<std::string, std::string>;
  static constexpr plain::Shape kShape = plain::Shape::kStruct;

  static Value Read(schema::HttpRequest::Header::Reader in) {
    return {ToString(in.getName()), ToString(in.getValue())};
  }
  static void Write(const Value& header, schema::HttpRequest::Header::Builder out) {
    Fill(out.initName(Room(header.first)), header.first);
    Fill(out.initValue(Room(header.second)), header.second);
  }
};

}  // namespace

std::optional<std::string> WebhookRequest::Header(std::string_view name) const {
  for (const auto& [has, value] : headers) {
    if (absl::EqualsIgnoreCase(has, {name.data(), name.size()})) return value;
  }
  return std::nullopt;
}

WebhookRequest WebhookRequest::Read(schema::HttpRequest::Reader in) {
  return {plain::List<WebhookHeaderCodec>::Read(in.getHeaders()), ToString(in.getQuery()),
          ToString(in.getBody())};
}

void WebhookRequest::Write(schema::HttpRequest::Builder out) const {
  plain::List<WebhookHeaderCodec>::Write(headers, out.initHeaders(Room(headers)));
  Fill(out.initQuery(Room(query)), query);
  Fill(out.initBody(Room(body)), body);
}

}  // namespace troupe
