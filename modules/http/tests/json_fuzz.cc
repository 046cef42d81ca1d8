// Fuzzes the JSON parser, and the conversion of its values to a Cap'n Proto message and back.
#include "capnp/message.h"
#include "forms.capnp.h"
#include "fuzz.h"
#include "troupe/json/json_document.h"
#include "troupe/json/json_message.h"

namespace troupe {
namespace {

void Walk(const JsonValue& value, size_t depth) {
  fuzz::Require(depth <= JsonDocument::kDepthMax, "the depth is bounded");
  size_t count = 0;
  for (const JsonValue& item : value.items()) {
    Walk(item, depth + 1);
    ++count;
  }
  for (const auto [name, inner] : value.members()) {
    fuzz::Require(name.is_string() || name.kind() == JsonValue::Kind::kHalfPair, "names are texts");
    Walk(name, depth);
    Walk(inner, depth + 1);
    ++count;
  }
  fuzz::Require(count == value.size(), "a list or an object knows its size");
  fuzz::Require(*(value.text().data() + value.text().size()) == '\0', "a zero byte follows a text");
}

// Returns the JSON of the message that `json` stands for, or nothing if it is refused.
std::optional<std::string> ThroughAMessage(std::string_view json) {
  capnp::MallocMessageBuilder message;
  const capnp::DynamicStruct::Builder root = message.initRoot<Forms>();
  if (kj::runCatchingExceptions([&] { FromJson(json, root, {}, {}); }) != nullptr) return {};
  return ToJson(root.asReader(), {});
}

}  // namespace
}  // namespace troupe

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace troupe;
  const std::string_view json(reinterpret_cast<const char*>(data), size);
  const JsonDocument document(json);
  Walk(document.partial_root(), 0);
  fuzz::Require(document.error().size() < 200, "an error is short");
  for (const auto [name, value] : document.root().members()) {
    if (!value.is_object()) continue;
    const std::string spelling = value.Spelling();
    const JsonDocument alone(spelling);
    fuzz::Require(alone.ok() && alone.root().size() == value.size(), "an object can be cut out");
  }
  const auto written = ThroughAMessage(json);
  if (!written) return 0;
  fuzz::Require(document.ok(), "only valid JSON becomes a message");
  fuzz::Require(JsonDocument(*written).ok(), "a message becomes valid JSON");
  return 0;
}
