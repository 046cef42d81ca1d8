// DeclaredError: the base class of the errors that a schema declares with $Troupe.throws.
//
//   throw Overdrawn::Error({.missing = 5});                              // In the method.
//   catch (const Overdrawn::Error& error) { error.value().missing; }     // In its caller.
//
// Apart from its value, it is a FAILED error like any other: it undoes the turn, and a retried call
// gets it again. A plain value.
#pragma once

#include <optional>
#include <utility>

#include "capnp/any.h"
#include "capnp/message.h"
#include "capnp/schema.h"
#include "kj/function.h"
#include "troupe/runtime/error.h"

namespace troupe {
namespace internal {

kj::Exception MakeDeclared(const ErrorClass& known, capnp::StructSchema schema,
                           capnp::MessageBuilder& value);
// Calls `read` if `error` has a value of the struct with this id.
void ReadDeclared(const kj::Exception& error, uint64_t id,
                  kj::FunctionParam<void(capnp::AnyPointer::Reader)> read);

}  // namespace internal

template <typename Self, typename Struct, typename Value>
class DeclaredError : public Error {
 public:
  // Throws FAILED if the value has more than 4 KiB, or a ref.
  explicit DeclaredError(Value value = {}) : Error(Encode(value)), value_(std::move(value)) {}

  const Value& value() const { return value_; }

  // Returns the value if `error` is of this kind, and else nullopt. Use it on the exception of an
  // Outcome, where nothing is thrown that you could catch.
  static std::optional<Value> In(const kj::Exception& error) {
    std::optional<Value> found;
    internal::ReadDeclared(error, kClass.id, [&](capnp::AnyPointer::Reader in) {
      found = Value::Read(in.getAs<Struct>());
    });
    return found;
  }

  // With these, generated code throws an error that has come from another actor as its own class.
  static void Raise(const kj::Exception& error) { throw Self(*In(error)); }
  static constexpr internal::ErrorClass kClass{.id = capnp::typeId<Struct>(), .raise = &Raise};

 private:
  static kj::Exception Encode(const Value& value) {
    capnp::MallocMessageBuilder message;
    value.Write(message.initRoot<Struct>());
    return internal::MakeDeclared(kClass, capnp::Schema::from<Struct>(), message);
  }

  Value value_;
};

}  // namespace troupe
