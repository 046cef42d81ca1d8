// CallFingerprint: a hash of what a call means, which is its method and the values of its
// parameters. It tells whether a retry or a replay repeats the first call (docs/channels.md C11,
// C19), also if the two were made by programs with different versions of the schema.
//
// No change of a schema that is allowed alters it, because a field with its default does not count,
// and neither do the sizes of structs, the layout of the message and the order of a map's entries.
//
// Pure. It is stored, so it must never change. It finds mistakes, and does not resist attacks.
#pragma once

#include <cstdint>
#include <optional>

#include "capnp/any.h"
#include "capnp/schema.h"
#include "troupe/actors/send_options.h"
#include "troupe/rpc/payload.h"

namespace troupe {

// Clusters below this format level store the hashes that 1.0.0-rc.1 knows (argument_hash.h).
inline constexpr uint32_t kLevelOfFingerprints = 2;

// Without a schema, an empty text and a default that is written out count as values. The second
// form throws if `params` is malformed, and the first then hashes the bytes.
uint64_t FingerprintOf(uint64_t interface_id, uint16_t method_id, const Payload& params,
                       std::optional<capnp::StructSchema> schema);
uint64_t FingerprintOf(uint64_t interface_id, uint16_t method_id, capnp::AnyStruct::Reader params,
                       std::optional<capnp::StructSchema> schema);

// A fingerprint that is only computed when it is needed, and until then keeps the parameters alive.
// It can also hold a plain number, such as a fingerprint that was stored.
class CallFingerprint {
 public:
  CallFingerprint(uint64_t number = 0) : number_(number) {}
  CallFingerprint(uint64_t interface_id, uint16_t method_id, const Payload& params,
                  std::optional<capnp::StructSchema> schema)
      : params_(params), schema_(schema), number_(interface_id), method_id_(method_id) {}

  // Returns the number that a cluster with this format level stores.
  uint64_t AtLevel(uint32_t format_level) const;
  // Returns true if `stored` is the number of this call at any format level.
  bool Matches(uint64_t stored) const;

  uint64_t value() const { return AtLevel(kLevelOfFingerprints); }
  size_t held_bytes() const { return params_.size_bytes(); }

 private:
  Payload params_;
  std::optional<capnp::StructSchema> schema_;
  uint64_t number_;  // The id of the interface if method_id_ is set, and otherwise the number.
  std::optional<uint16_t> method_id_;
};

inline std::optional<capnp::StructSchema> SchemaOfParams(const SendOptions& options) {
  return options.params_schema ? std::optional(options.params_schema()) : std::nullopt;
}

}  // namespace troupe
