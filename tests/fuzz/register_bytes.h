// The messages of the register as bytes, for tests that carry or damage them without a link.
#pragma once

#include "troupe/membership/map/codec_parts.h"
#include "troupe/membership/register/register_codec.h"

namespace troupe {

template <typename Root, typename Message>
Bytes EncodeAs(const Message& message) {
  capnp::MallocMessageBuilder builder;
  Write(message, builder.initRoot<Root>());
  return codec::ToBytes(builder);
}
template <typename Root>
auto DecodeAs(std::span<const std::byte> bytes) {
  return codec::Parse<Root>(bytes, [](typename Root::Reader in) { return Read(in); });
}

inline Bytes Encode(const AddressedRequest& from) { return EncodeAs<wire::VoterRequest>(from); }
inline constexpr auto DecodeVoterRequest = DecodeAs<wire::VoterRequest>;
inline Bytes Encode(const AddressedReply& from) { return EncodeAs<wire::VoterReply>(from); }
inline constexpr auto DecodeVoterReply = DecodeAs<wire::VoterReply>;
inline Bytes Encode(const std::vector<CommandItem>& from) {
  return EncodeAs<wire::CommandBatch>(from);
}
inline constexpr auto DecodeCommands = DecodeAs<wire::CommandBatch>;
inline Bytes Encode(const std::vector<CommandAnswer>& from) {
  return EncodeAs<wire::CommandReplies>(from);
}
inline constexpr auto DecodeAnswers = DecodeAs<wire::CommandReplies>;

}  // namespace troupe
