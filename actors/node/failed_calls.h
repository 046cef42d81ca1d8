// FailedCalls: the latest told calls that have failed for good, kept for the operator.
//
// Each worker has such a list, and passes its entries on to the other nodes (docs/protocol.md
// P6.6). Pure; not thread-safe.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/call.capnp.h"
#include "troupe/runtime/ids.h"

namespace troupe {

struct FailedCall {
  Id128 id;          // The same on each node that sees the call fail.
  absl::Time at;     // By the wall clock.
  std::string text;  // The method, the caller, the callee and the error.
};

class FailedCalls {
 public:
  static constexpr size_t kMax = 64;  // All entries fit into each answer of `troupe status`.
  static constexpr size_t kTextBytesMax = 600;

  // Ignores calls that are in the list already. If there are too many, drops the oldest call of
  // the method that has most.
  void Add(FailedCall call);
  void Add(const FailedCalls& more);
  void Read(capnp::List<wire::FailedCall>::Reader in);  // Adds these calls.

  const std::vector<FailedCall>& list() const { return list_; }  // The oldest comes first.
  unsigned size() const { return static_cast<unsigned>(list_.size()); }
  void Write(capnp::List<wire::FailedCall>::Builder out) const;  // `out` has size() elements.

 private:
  std::vector<FailedCall> list_;
};

}  // namespace troupe
