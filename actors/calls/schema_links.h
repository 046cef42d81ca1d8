// SchemaLinks: checks whether the clients that call a worker were built from schemas that fit the
// schemas of this node. The voters check the schemas of other nodes (P1.9).
//
// Schemas with equal hashes fit. For all others, SchemaLinks compares the texts, and stores the
// result for each link and type. See schemas.capnp.
//
// For one event loop only.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "troupe/actors/registry.h"
#include "troupe/actors/schemas/schema_outline.h"
#include "troupe/rpc/link.h"

namespace troupe {

// Returns the outlines of all hosted interfaces.
Outlines OutlinesOf(const Registry& registry);

// These functions are for the client. SendSchemas() sends the hashes of this
// program's schemas. AnswerSchemasPull() sends the schema texts for which the other side asks.
enum class SchemaTexts : uint8_t { kLeftOut, kWithThem };
void SendSchemas(Link& link, const Outlines& outlines, SchemaTexts texts = SchemaTexts::kLeftOut);
void AnswerSchemasPull(Link& link, const Outlines& outlines, Frame& pull);

class SchemaLinks {
 public:
  // `node` is the name of this node, for errors.
  SchemaLinks(Outlines ours, std::string node) : ours_(std::move(ours)), node_(std::move(node)) {}

  // Compares the schemas in a SchemasFrame with those of this node, and asks the other side for
  // missing texts.
  void OnFrame(uint64_t session, Link& link, Frame& frame);
  void Close(uint64_t session);

  struct Verdict {
    enum class Kind : uint8_t { kFits, kNotKnownYet, kConflict } kind = Kind::kFits;
    std::string conflict;
  };
  // Says whether calls that come by the link with this `session` can run at actors of this type.
  const Verdict& Judge(uint64_t session, uint64_t type) const;

 private:
  const Outlines ours_;
  const std::string node_;
  // The verdicts on schemas whose hashes differ from ours, by the link's session and the type's id.
  std::map<std::pair<uint64_t, uint64_t>, Verdict> others_;
};

}  // namespace troupe
