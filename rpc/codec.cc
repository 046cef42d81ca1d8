#include "troupe/rpc/codec.h"

#include "absl/strings/str_cat.h"
#include "capnp/serialize.h"
#include "troupe/rpc/wire_id.h"
#include "troupe/rpc/words.h"

namespace troupe {
namespace {

constexpr size_t kStatusBytesMax = 1024;  // Enough for the errors that list names.

struct RefusedMessage {
  absl::Status why;
};

}  // namespace

void Write(const Id128& from, wire::Id128::Builder out) { WriteId(from, out); }
void ReadInto(wire::Id128::Reader in, Id128& to) { to = ReadId(in); }

void Write(const absl::Status& from, wire::codec::Status::Builder out) {
  if (from.ok()) return;
  out.setCode(static_cast<uint16_t>(from.code()));
  out.setMessage(codec::AsText(std::string(from.message().substr(0, kStatusBytesMax))));
}

void ReadInto(wire::codec::Status::Reader in, absl::Status& to) {
  std::string message;
  codec::ReadText("bytes in an error", in.getMessage(), kStatusBytesMax, message);
  const auto code = static_cast<absl::StatusCode>(in.getCode());
  const bool known = code <= absl::StatusCode::kUnauthenticated;
  to = absl::Status(known ? code : absl::StatusCode::kUnknown, message);
}

capnp::Data::Reader ToData(const std::string& from) { return codec::AsText(from).asBytes(); }
void ReadInto(capnp::Data::Reader in, std::string& to) { to.assign(in.begin(), in.end()); }

namespace codec {

std::vector<std::byte> ToBytes(capnp::MessageBuilder& message) {
  const kj::Array<capnp::word> words = capnp::messageToFlatArray(message);
  const auto bytes = AsStd(words.asBytes());
  return {bytes.begin(), bytes.end()};
}

absl::Status Guard(absl::FunctionRef<void()> read) {
  try {
    read();
    return absl::OkStatus();
  } catch (const RefusedMessage& refused) {
    return refused.why;
  } catch (const kj::Exception& e) {
    return absl::InvalidArgumentError(
        absl::StrCat("malformed message: ", e.getDescription().cStr()));
  }
}

absl::Status Parse(std::span<const std::byte> bytes, size_t bytes_max,
                   absl::FunctionRef<void(capnp::AnyPointer::Reader)> read) {
  if (bytes.empty() || bytes.size() > bytes_max || bytes.size() % sizeof(capnp::word) != 0) {
    return absl::InvalidArgumentError(
        absl::StrCat("expected whole words of at most ", bytes_max, " bytes, got ", bytes.size()));
  }
  const auto words = CopyWords(bytes);
  return Guard([&] {
    capnp::ReaderOptions options;
    // Several pointers can refer to the same text, so a small message could expand to a huge one.
    options.traversalLimitInWords = 2 * words.size() + 64;
    options.nestingLimit = 16;
    capnp::FlatArrayMessageReader message(words, options);
    if (message.getEnd() != words.end()) {
      Require(absl::InvalidArgumentError("there are more bytes after the message"));
    }
    read(message.getRoot<capnp::AnyPointer>());
  });
}

absl::Status TooMany(const char* what, size_t count, size_t count_max) {
  return absl::InvalidArgumentError(
      absl::StrCat("expected at most ", count_max, " ", what, ", got ", count));
}

void Require(const absl::Status& status) {
  if (!status.ok()) throw RefusedMessage{status};
}

void Limit(const char* what, size_t count, size_t count_max) {
  if (count > count_max) Require(TooMany(what, count, count_max));
}

void ReadText(const char* what, capnp::Text::Reader in, size_t bytes_max, std::string& to) {
  Limit(what, in.size(), bytes_max);
  to.assign(in.begin(), in.size());
}

void RefuseUnknown(absl::StatusCode code, const char* field, unsigned value) {
  Require({code, absl::StrCat(field, " is of kind ", value, ", which this program does not know")});
}

}  // namespace codec
}  // namespace troupe
