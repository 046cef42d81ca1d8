#include "troupe/membership/register/register_codec.h"

#include "absl/strings/str_cat.h"
#include "troupe/membership/register.codec.h"

namespace troupe {

// Rounds only rise, so after the highest possible round there could be no further proposal. A voter
// also refuses leaps (RegisterAcceptor), so the rounds of proposals never reach this limit.
absl::Status CheckRound(const Ballot& ballot) {
  if (ballot.round <= UINT64_MAX / 2) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the round of a ballot is too high: ", ballot.round));
}

absl::Status CheckProposal(const Ballot& ballot) {
  if (ballot.round == 0) return absl::InvalidArgumentError("a request has no ballot");
  return CheckRound(ballot);
}

absl::Status CheckPresent(const ValuePtr& value) {
  return value == nullptr ? absl::InvalidArgumentError("a value is missing") : absl::OkStatus();
}

capnp::Data::Reader ToData(const ValuePtr& value) {
  return value == nullptr ? capnp::Data::Reader() : codec::AsKj(value->contents);
}

void ReadInto(capnp::Data::Reader in, ValuePtr& value) {
  const auto bytes = codec::AsStd(in);
  auto read = bytes.empty() ? ValuePtr() : ValueOf(Bytes(bytes.begin(), bytes.end()));
  codec::Require(read.status());
  value = *std::move(read);
}

Bytes Encode(const StoredAcceptor& stored) {
  const bool same = stored.state.value != nullptr && Same(stored.state.value, stored.state.chosen);
  StoredAcceptor written = stored;
  if (same) written.state.chosen = nullptr;
  capnp::MallocMessageBuilder message;
  auto out = message.initRoot<wire::AcceptorState>();
  Write(written, out);
  out.setChosenIsValue(same);
  return codec::ToBytes(message);
}

absl::StatusOr<StoredAcceptor> DecodeStoredAcceptor(std::span<const std::byte> bytes) {
  StoredAcceptor stored;
  const auto status = codec::Parse(bytes, kValueBytesMax, [&](capnp::AnyPointer::Reader root) {
    const auto in = root.getAs<wire::AcceptorState>();
    ReadInto(in, stored);
    if (in.getChosenIsValue()) stored.state.chosen = stored.state.value;
  });
  if (!status.ok()) return status;
  return stored;
}

void Write(std::span<const CommandItem> items, wire::CommandBatch::Builder out) {
  auto list = out.initCommands(items.size());
  for (unsigned i = 0; i < items.size(); ++i) Write(items[i], list[i]);
}

void ReadInto(wire::CommandBatch::Reader in, CommandBatch& batch) {
  const auto list = in.getCommands();
  codec::Limit("commands", list.size(), kCommandsMax);
  for (wire::CommandBatch::Item::Reader one : list) {
    if (auto item = codec::Read<CommandItem>(one); item.ok()) {
      batch.items.push_back(*std::move(item));
    } else {
      batch.refusals.push_back({one.getId(), 0, absl::UnavailableError(item.status().message())});
    }
  }
}

}  // namespace troupe
