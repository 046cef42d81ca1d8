// Authorizer: the one place that says who a client is, and what it may do. A module (module.h) that
// also derives from this class is asked about the requests of docs/security.md, before the node
// stores or reserves anything for them. Without such a module, every client has every right.
//
// Threads: all event loops use it at once, so it must not block.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kj/exception.h"
#include "troupe/actors/call_metadata.h"

namespace troupe {

class Registry;

// The right that a request needs.
struct Right {
  enum class Kind : uint8_t {
    kNone,      // No right is needed, but credentials must be valid if there are any.
    kType,      // Any right on the type. That is enough to read its schema.
    kMethod,    // To call `method` of the actor.
    kState,     // To see the actor's state.
    kOperator,  // To run commands, and to see the keys and errors of others.
  };
  Kind kind = Kind::kOperator;
  uint64_t type = 0;
  std::string_view type_name = {};
  std::optional<std::string_view> key = std::nullopt;  // Not set if no single actor is meant.
  std::string_view method = {};  // Such as "Order.place" or "Order.$list". Empty for all methods.
};

class Authorizer {
 public:
  // Returns nullopt if the caller with these credentials (credentials.h) has the right, and
  // otherwise the error that the caller gets.
  virtual std::optional<kj::Exception> WhyNot(const CallMetadata& caller,
                                              const Right& right) const = 0;
  // Returns the name that the caller's credentials prove, or "" if they prove none. Callers with
  // the same name share their idempotency keys, so that a retry may carry a renewed token.
  virtual std::string NameOf(const CallMetadata& /*caller*/) const { return ""; }
  // Returns the name under which the caller's storage quota is counted, or "" if the caller has no
  // quota.
  virtual std::string StorageQuotaOf(const CallMetadata& /*caller*/) const { return ""; }
  // Returns true if actors of this type make calls in the name of their clients, as topics do.
  virtual bool Relays(uint64_t /*type*/) const { return false; }
  // Rises when the rights change. If it is 0 when the node starts, the node never asks this
  // Authorizer.
  virtual uint64_t version() const { return 1; }

 protected:
  ~Authorizer() = default;
};

const Authorizer* AuthorizerOf(const Registry& registry);  // Null if there is none.

// For requests without metadata. Returns why the client with this common name in its certificate
// lacks the right, or an empty string. `authorizer` may be null.
std::string WhyNotFor(const Authorizer* authorizer, std::string_view certificate,
                      const Right& right);

}  // namespace troupe
