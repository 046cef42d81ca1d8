// AnyRef: a ref to an actor of any type. RefTo: the base class of the ref classes that are
// generated for interfaces.
//
//   Account::Ref alice = client.Get<Account>("alice");
//   uint64_t balance = co_await alice.WithDeadline(absl::Seconds(1)).Deposit(5);
//
// A ref is a value that names an actor by its type and key. Two refs are equal if they name the
// same actor, even if they have different callers or options. A ref keeps nothing alive, and sends
// nothing until it is called. Parameters, results and state can contain refs, in fields of the
// interface's type (:Account) or of type ActorRef (troupe.capnp).
//
// Any thread may move, compare and destroy a ref, and call one of a Client with its own thread.
// Other refs can be called or copied only on the event loop on which they were made, and only while
// their actor object or client exists. Otherwise the call fails, as do those of an empty ref.
#pragma once

#include <compare>
#include <concepts>
#include <cstddef>
#include <functional>
#include <iosfwd>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "absl/time/time.h"
#include "capnp/capability.h"
#include "kj/string.h"
#include "troupe/actors/call_origin.h"
#include "troupe/actors/ref.h"
#include "troupe/actors/troupe.capnp.h"

namespace troupe {

namespace form {
struct Ref;
}

class AnyRef {
 public:
  AnyRef() = default;
  AnyRef(kj::Own<CallOrigin> origin, ActorId actor, SendOptions options)
      : origin_(kj::mv(origin)), actor_(std::move(actor)), options_(std::move(options)) {}
  AnyRef(kj::Own<CallOrigin> origin, uint64_t type, std::string_view key)
      : origin_(kj::mv(origin)), actor_{type, std::string(key)} {}
  AnyRef(const AnyRef& other);
  AnyRef(AnyRef&& other) noexcept = default;
  AnyRef& operator=(AnyRef other) noexcept;
  ~AnyRef() noexcept { CallOrigin::Release(origin_); }

  // Returns the actor that the ref names. If the ref is empty, the type in the result is 0.
  const ActorId& id() const { return actor_; }
  const std::string& key() const { return actor_.key; }
  explicit operator bool() const { return actor_.type != 0; }

  void Write(schema::ActorRef::Builder out) const;

  friend bool operator==(const AnyRef& a, const AnyRef& b) { return a.actor_ == b.actor_; }
  friend auto operator<=>(const AnyRef& a, const AnyRef& b) { return a.actor_ <=> b.actor_; }
  template <typename H>
  friend H AbslHashValue(H h, const AnyRef& ref) {
    return H::combine(std::move(h), ref.actor_);
  }

 protected:
  // Of() converts a Cap'n Proto capability to a ref, and ToCapability() a ref to a capability. The
  // null capability corresponds to the empty ref. Of() throws if the capability does not refer to
  // an actor.
  static AnyRef Of(capnp::Capability::Client capability);
  capnp::Capability::Client ToCapability() const;
  AnyRef With(std::optional<absl::Duration> deadline) const;
  AnyRef With(std::string_view key, std::string_view value) const;
  AnyRef WithKey(std::string_view idempotency_key) const;
  AnyRef ToActor(std::string key) const;  // Keeps the type, the caller and the options.
  std::string ToString(const char* interface) const;

 private:
  friend class OutCall;
  friend struct form::Ref;
  template <typename>
  friend class Started;
  kj::Own<CallOrigin> origin_;
  ActorId actor_;
  SendOptions options_;
};

// Write an actor's type and key into a message, and read them from a message.
void WriteActor(const ActorId& actor, schema::ActorRef::Builder out);
ActorId ReadActor(schema::ActorRef::Reader in);

// What WithIdempotencyKey() returns. It is no ref, so that the key cannot be kept and used for
// another call by mistake.
template <typename Ref>
class [[nodiscard]] OneCall {
 public:
  explicit OneCall(Ref ref) : ref_(std::move(ref)) {}
  const Ref* operator->() && { return &ref_; }
  template <typename T = Ref>
  const Ref* operator->() const& {
    static_assert(sizeof(T) == 0,
                  "an idempotency key is for one call: write ref.WithIdempotencyKey(key)->Add(1), "
                  "also for each retry");
    return nullptr;
  }

 private:
  Ref ref_;
};

template <typename InterfaceType>
class RefTo : public AnyRef {
 public:
  using Interface = InterfaceType;

  using AnyRef::AnyRef;
  RefTo() = default;
  // Convert from and to the client class that Cap'n Proto generates, so that you can assign a ref
  // to a field of a message.
  template <std::derived_from<capnp::Capability::Client> Capability>
  requires std::is_convertible_v<Capability, typename InterfaceType::Client> RefTo(
      Capability capability)
      : AnyRef(Of(kj::mv(capability))) {}
  operator typename InterfaceType::Client() const {
    return ToCapability().template castAs<InterfaceType>();
  }
  // Converts a ref of another type, without a check that the actor has this interface. If the actor
  // does not have it, calls fail with UNIMPLEMENTED.
  explicit RefTo(const AnyRef& other) : AnyRef(other) {}

  // Returns a copy of this ref. Calls by the copy have this deadline, even if the schema sets
  // another.
  typename InterfaceType::Ref WithDeadline(absl::Duration deadline) const {
    return typename InterfaceType::Ref(With(deadline));
  }

  // Returns a copy of this ref. Calls by the copy also carry this metadata (call_metadata.h).
  // Throws FAILED if the metadata exceeds a limit.
  typename InterfaceType::Ref WithMetadata(std::string_view key, std::string_view value) const {
    return typename InterfaceType::Ref(With(key, value));
  }

  // Makes one call with an idempotency key, as the HTTP header Idempotency-Key does:
  //
  //   bob.WithIdempotencyKey("payment 17")->Deposit(5);
  //
  // If this actor has had a call with the same key and credentials, within idempotency_ttl
  // (actor_options.h), the call gets that answer instead of running, even in another process. It
  // fails if that call had other arguments. Throws unless the key has 1 to 256 bytes. Only for
  // clients, because the calls of an actor take effect once without a key.
  auto WithIdempotencyKey(std::string_view key) const {
    using Ref = typename InterfaceType::Ref;
    return OneCall<Ref>(Ref(WithKey(key)));
  }

  // Returns the type and the key, for example "Account/alice".
  std::string ToString() const { return AnyRef::ToString(InterfaceType::Ref::kName); }
  template <typename Stream>
  requires std::derived_from<Stream, std::ostream>
  friend Stream& operator<<(Stream& out, const RefTo& ref) {
    out << ref.ToString();
    return out;
  }
  friend kj::String KJ_STRINGIFY(const RefTo& ref) { return kj::str(ref.ToString().c_str()); }
};

// The base class of the Tell classes that are generated for interfaces: see ActorContext::Tell().
// Use a Tell object only in the turn that made it.
template <typename InterfaceType>
class TellTo {
 public:
  explicit TellTo(AnyRef to) { static_cast<AnyRef&>(ref_) = std::move(to); }
  TellTo(kj::Own<CallOrigin> origin, uint64_t type, std::string_view key)
      : ref_(kj::mv(origin), type, key) {}

  const ActorId& id() const { return ref_.id(); }
  const std::string& key() const { return ref_.key(); }

 protected:
  typename InterfaceType::Ref ref_;
};

}  // namespace troupe

template <typename Ref>
requires std::derived_from<Ref, troupe::AnyRef>
struct std::hash<Ref> {
  size_t operator()(const Ref& ref) const { return troupe::ActorKeyHash(ref.id()); }
};
