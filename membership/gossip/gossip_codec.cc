#include "troupe/membership/gossip/gossip_codec.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "capnp/message.h"
#include "troupe/membership/gossip.codec.h"

namespace troupe {
namespace {

constexpr size_t kWord = sizeof(capnp::word);

size_t TextBytes(const std::string& text) {
  return text.empty() ? 0 : (text.size() + 1 + kWord - 1) / kWord * kWord;
}

absl::Status Malformed(const std::string& what) { return absl::InvalidArgumentError(what); }

absl::Status CheckText(std::string_view text, size_t bytes_max, const char* what) {
  if (text.empty() || text.size() > bytes_max) {
    return Malformed(
        absl::StrCat(what, " must have 1 to ", bytes_max, " bytes, got ", text.size()));
  }
  bool printable =
      std::all_of(text.begin(), text.end(), [](char c) { return c > 0x20 && c < 0x7f; });
  if (!printable) return Malformed(absl::StrCat(what, " must be printable ASCII without blanks"));
  return absl::OkStatus();
}

template <typename Root, typename Message>
absl::StatusOr<Message> DecodeIfReadable(std::span<const std::byte> bytes, size_t bytes_max) {
  Message message;
  const absl::Status status = codec::Parse(bytes, bytes_max, [&](capnp::AnyPointer::Reader root) {
    const auto in = root.getAs<Root>();
    const auto header = in.getHeader();
    if (header.getVersion() != kGossipVersion) return ReadInto(header, message.header);
    ReadInto(in, message);
  });
  if (!status.ok()) return status;
  return message;
}

}  // namespace

absl::Status CheckName(std::string_view name) {
  return CheckText(name, kNodeNameBytesMax, "a node name");
}

absl::Status CheckAddress(std::string_view address) {
  return CheckText(address, kAddressBytesMax, "an address");
}

absl::Status CheckMetadata(std::string_view metadata) {
  if (metadata.size() <= kMetadataBytesMax) return absl::OkStatus();
  return Malformed(absl::StrCat("metadata must have at most ", kMetadataBytesMax, " bytes, got ",
                                metadata.size()));
}

absl::Status CheckMemberId(const MemberId& id) {
  return id.nonce.IsZero() ? Malformed("a member's nonce must not be zero") : CheckName(id.name);
}

absl::Status CheckUpdate(const Member& member) {
  const bool whole = member.state == MemberState::kAlive;
  const bool accused = member.state == MemberState::kSuspect || member.state == MemberState::kDead;
  absl::Status status;
  if (whole || !member.gossip_address.empty()) status.Update(CheckAddress(member.gossip_address));
  if (whole || !member.rpc_address.empty()) status.Update(CheckAddress(member.rpc_address));
  if (accused || !member.accuser.empty()) status.Update(CheckName(member.accuser));
  return status;
}

absl::Status CheckBuckets(const PushPull& push_pull) {
  if (const size_t count = push_pull.digests.size(); count != 0 && count != kDigestBuckets) {
    return Malformed(absl::StrCat("digests must be none or ", kDigestBuckets, ", got ", count));
  }
  for (uint16_t bucket : push_pull.buckets) {
    if (bucket >= kDigestBuckets) return Malformed(absl::StrCat("there is no bucket ", bucket));
  }
  return absl::OkStatus();
}

std::vector<std::byte> Encode(const GossipDatagram& datagram) {
  capnp::word scratch[kDatagramBytesMax / kWord + 64] = {};
  capnp::MallocMessageBuilder message(kj::arrayPtr(scratch, kDatagramBytesMax / kWord + 64));
  Write(datagram, message.initRoot<wire::gossip::Datagram>());
  return codec::ToBytes(message);
}

std::vector<std::byte> Encode(const PushPull& push_pull) {
  return codec::Encode<wire::gossip::PushPull>(push_pull);
}

size_t EncodedBytes(const Member& update) {
  constexpr size_t kFixed = capnp::_::structSize<wire::gossip::Update>().total() * kWord;
  return kFixed + TextBytes(update.id.name) + TextBytes(update.rpc_address) +
         TextBytes(update.gossip_address) + TextBytes(update.accuser) +
         (update.metadata.size() + kWord - 1) / kWord * kWord;
}

size_t EncodedBytes(const GossipHeader& header, const GossipBody& body) {
  return Encode(GossipDatagram{header, body, {}}).size();
}

absl::StatusOr<GossipDatagram> DecodeDatagram(std::span<const std::byte> bytes) {
  return DecodeIfReadable<wire::gossip::Datagram, GossipDatagram>(bytes, kDatagramBytesMax);
}

absl::StatusOr<PushPull> DecodePushPull(std::span<const std::byte> bytes) {
  return DecodeIfReadable<wire::gossip::PushPull, PushPull>(bytes, kPushPullBytesMax);
}

}  // namespace troupe
