#include "troupe/actors/calls/schema_links.h"

#include <algorithm>
#include <vector>

#include "capnp/message.h"
#include "troupe/actors/schemas.capnp.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/map/outline.h"

namespace troupe {
namespace {

constexpr unsigned kSchemasMax = 2048;  // Schemas per frame: far more than a node can have.

}  // namespace

Outlines OutlinesOf(const Registry& registry) {
  Outlines out;
  for (const auto& [id, type] : registry.types()) out.emplace(id, type.interface_outline);
  return out;
}

void SendSchemas(Link& link, const Outlines& outlines, SchemaTexts texts) {
  if (outlines.empty()) return;
  capnp::MallocMessageBuilder message;
  const auto count = std::min<size_t>(outlines.size(), kSchemasMax);
  auto out = message.initRoot<wire::SchemasFrame>().initSchemas(static_cast<unsigned>(count));
  auto at = outlines.begin();
  for (auto schema : out) {
    schema.setId(at->first);
    schema.setHash(at->second.hash);
    if (texts == SchemaTexts::kWithThem) schema.setText(at->second.text.c_str());
    ++at;
  }
  link.stream().Send(wire::KIND_SCHEMAS, message);
}

void AnswerSchemasPull(Link& link, const Outlines& outlines, Frame& pull) {
  for (uint64_t id : pull.header<wire::SchemasPull>().getIds()) {  // One frame per schema.
    auto it = outlines.find(id);
    if (it != outlines.end()) SendSchemas(link, {*it}, SchemaTexts::kWithThem);
  }
}

void SchemaLinks::OnFrame(uint64_t session, Link& link, Frame& frame) {
  std::vector<uint64_t> wanted;
  const auto schemas = frame.header<wire::SchemasFrame>().getSchemas();
  KJ_REQUIRE(schemas.size() <= kSchemasMax, "a frame has too many schemas");
  for (auto theirs : schemas) {
    const auto ours = ours_.find(theirs.getId());
    if (ours == ours_.end()) continue;
    const std::pair key(session, theirs.getId());
    // Comparing texts costs this node far more than sending them costs the client. So each link
    // gets only one comparison for each type.
    const auto known = others_.find(key);
    if (known != others_.end() && known->second.kind != Verdict::Kind::kNotKnownYet) continue;
    if (theirs.getHash() == ours->second.hash) {
      others_.erase(key);
    } else if (!theirs.hasText()) {
      others_[key] = {Verdict::Kind::kNotKnownYet, ""};
      wanted.push_back(theirs.getId());
    } else {
      const auto text = theirs.getText();
      const size_t size = std::min<size_t>(text.size(), kOutlineBytesMax);
      const auto both =
          MergeOutlines({text.begin(), size}, ours->second.text, {"the caller", "node " + node_});
      if (both.ok()) {
        others_[key] = {};
      } else {
        others_[key] = {Verdict::Kind::kConflict, std::string(both.status().message())};
      }
    }
  }
  if (!wanted.empty()) {
    capnp::MallocMessageBuilder message;
    auto ids = message.initRoot<wire::SchemasPull>().initIds(static_cast<unsigned>(wanted.size()));
    for (unsigned i = 0; i < ids.size(); ++i) ids.set(i, wanted[i]);
    link.stream().Send(wire::KIND_SCHEMAS_PULL, message);
  }
}

void SchemaLinks::Close(uint64_t session) {
  others_.erase(others_.lower_bound({session, 0}), others_.lower_bound({session + 1, 0}));
}

const SchemaLinks::Verdict& SchemaLinks::Judge(uint64_t session, uint64_t type) const {
  static const Verdict kFits;
  if (others_.empty()) return kFits;
  const auto it = others_.find({session, type});
  return it == others_.end() ? kFits : it->second;
}

}  // namespace troupe
