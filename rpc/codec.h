// Codec: converts between C++ structs and Cap'n Proto messages, with generated functions.
//
// For each struct that codec.capnp's annotations bind to a type T, x.codec.h declares:
//
//   void Write(const T& from, Struct::Builder out);
//   void ReadInto(Struct::Reader in, T& to);
//
// ReadInto() throws a private exception if the message is wrong, so call it through one of the
// functions below. Errors: InvalidArgument; Unimplemented for an unknown alternative of a union;
// and those of the schema's checks.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "capnp/any.h"
#include "capnp/message.h"
#include "troupe/rpc/codec.capnp.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/wire.capnp.h"
#include "troupe/runtime/ids.h"

namespace troupe {

// The types that every schema may use.
void Write(const Id128& from, wire::Id128::Builder out);
void ReadInto(wire::Id128::Reader in, Id128& to);
void Write(const absl::Status& from, wire::codec::Status::Builder out);
void ReadInto(wire::codec::Status::Reader in, absl::Status& to);
capnp::Data::Reader ToData(const std::string& from);
void ReadInto(capnp::Data::Reader in, std::string& to);

namespace codec {

inline capnp::Data::Reader AsKj(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const kj::byte*>(bytes.data()), bytes.size()};
}
inline std::span<const std::byte> AsStd(capnp::Data::Reader data) {
  return std::as_bytes(std::span(data.begin(), data.size()));
}
inline capnp::Text::Reader AsText(const std::string& text) { return {text.data(), text.size()}; }

std::vector<std::byte> ToBytes(capnp::MessageBuilder& message);  // In standard framing.

// Runs `read`, and returns the error that ReadInto() or a reader of Cap'n Proto throws in it.
absl::Status Guard(absl::FunctionRef<void()> read);
// Like Guard(), with the root of `bytes`, which must be exactly one message. The traversal limit
// lets `read` read each part of the message at most twice.
absl::Status Parse(std::span<const std::byte> bytes, size_t bytes_max,
                   absl::FunctionRef<void(capnp::AnyPointer::Reader)> read);

template <typename T, typename Reader>
absl::StatusOr<T> Read(const Reader& in) {
  T value;
  if (absl::Status s = Guard([&] { ReadInto(in, value); }); !s.ok()) return s;
  return value;
}

// Like Read(), for code that reports malformed messages by a kj::Exception.
template <typename T, typename Reader>
T ReadOrThrow(const Reader& in) {
  absl::StatusOr<T> value = Read<T>(in);
  if (!value.ok()) Throw(ToException(value.status()));
  return *std::move(value);
}

template <typename Root, typename T>
std::vector<std::byte> Encode(const T& value) {
  capnp::MallocMessageBuilder message;
  Write(value, message.initRoot<Root>());
  return ToBytes(message);
}

template <typename Root, typename T>
absl::StatusOr<T> Decode(std::span<const std::byte> bytes, size_t bytes_max) {
  T value;
  const auto read = [&](capnp::AnyPointer::Reader root) { ReadInto(root.getAs<Root>(), value); };
  if (absl::Status s = Parse(bytes, bytes_max, read); !s.ok()) return s;
  return value;
}

absl::Status TooMany(const char* what, size_t count, size_t count_max);

// ---- For ReadInto(). These functions throw.

void Require(const absl::Status& status);
void Limit(const char* what, size_t count, size_t count_max);
void ReadText(const char* what, capnp::Text::Reader in, size_t bytes_max, std::string& to);
void RefuseUnknown(absl::StatusCode code, const char* field, unsigned value);

}  // namespace codec
}  // namespace troupe
