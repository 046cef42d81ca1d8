// The ids of the annotations in troupe.capnp and in capnp/c++.capnp, and functions that read them.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "schema.h"
#include "troupe/actors/troupe.capnp.h"

namespace troupe::capnpc {

namespace annotation {
inline constexpr uint64_t kActor = 0xe2b7c04d9f5a3168ull;
inline constexpr uint64_t kReadOnly = 0xc0f8a7b2d3e41596ull;
inline constexpr uint64_t kDeadline = 0x97d3f1a86c2e4b05ull;
inline constexpr uint64_t kReader = 0xd3b8e61f7a4c9025ull;
inline constexpr uint64_t kBoxed = 0xd3b8e61f7a4c9026ull;
inline constexpr uint64_t kCppClass = 0xd3b8e61f7a4c9027ull;
inline constexpr uint64_t kThrows = 0xa6e83c51f09d27b4ull;
inline constexpr uint64_t kWorkflow = 0xdb47f2a0c8196e53ull;
inline constexpr uint64_t kSignal = 0xa94c61e7d20b83f5ull;
inline constexpr uint64_t kCxxNamespace = 0xb9c6f99ebf805f2cull;
inline constexpr uint64_t kCxxName = 0xf264a779fef191ceull;
}  // namespace annotation

inline constexpr uint64_t kStreamResult = 0x995f9a3377c0b16eull;  // Defined in capnp/stream.capnp.
inline constexpr uint32_t kDeadlineMaxMs = 300'000;  // Same as in actors/call_origin.h.

// Returns the name given by the annotation $Cxx.name, or `name` if there is no such annotation.
inline std::string NameOrRenamed(std::string name, Annotations annotations) {
  const auto found = Find(annotations, annotation::kCxxName);
  return found.times > 0 ? std::string(found.value.getText().cStr()) : name;
}

std::string MethodOrRenamed(capnp::schema::Method::Reader method);  // Such as "deposit".
std::string MethodName(capnp::schema::Method::Reader method);       // Such as "Deposit" or "Save_".
std::vector<std::string> NamespacesOf(Node file);

}  // namespace troupe::capnpc
