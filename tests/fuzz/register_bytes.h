// The messages of the register as bytes, for tests that carry or damage them without a link.
#pragma once

#include "troupe/membership/register.codec.h"

namespace troupe {

template <typename Root, typename Message>
auto DecodeAs(std::span<const std::byte> bytes) {
  return codec::Decode<Root, Message>(bytes, kValueBytesMax);
}

inline Bytes Encode(const Command& from) { return codec::Encode<wire::Command>(from); }
inline constexpr auto DecodeCommand = DecodeAs<wire::Command, Command>;
inline Bytes Encode(const AddressedRequest& from) {
  return codec::Encode<wire::VoterRequest>(from);
}
inline constexpr auto DecodeVoterRequest = DecodeAs<wire::VoterRequest, AddressedRequest>;
inline Bytes Encode(const AddressedReply& from) { return codec::Encode<wire::VoterReply>(from); }
inline constexpr auto DecodeVoterReply = DecodeAs<wire::VoterReply, AddressedReply>;
inline Bytes Encode(const std::vector<CommandItem>& from) {
  return codec::Encode<wire::CommandBatch>(from);
}
inline constexpr auto DecodeCommands = DecodeAs<wire::CommandBatch, CommandBatch>;
inline Bytes Encode(const std::vector<CommandAnswer>& from) {
  return codec::Encode<wire::CommandReplies>(CommandReplies{from});
}
inline absl::StatusOr<std::vector<CommandAnswer>> DecodeAnswers(std::span<const std::byte> bytes) {
  auto read = DecodeAs<wire::CommandReplies, CommandReplies>(bytes);
  if (!read.ok()) return read.status();
  return read->replies;
}

}  // namespace troupe
