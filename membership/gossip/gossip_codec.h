// GossipCodec: encodes and decodes the messages of gossip: datagrams, and push/pulls (exchanges of
// whole views).
//
// Pure functions. The format is specified in gossip.capnp. Decoding never throws, and checks every
// length in a message. Errors: InvalidArgument, with a text that says what is wrong. The caller
// then counts and drops the message.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "troupe/membership/gossip/gossip_digest.h"
#include "troupe/membership/gossip/member.h"
#include "troupe/runtime/ids.h"

namespace troupe {

inline constexpr uint16_t kGossipVersion = 1;  // See Header in gossip.capnp.

// With these limits, a datagram always has room for the header and one complete rumour about a live
// member, with the member's name, addresses and metadata.
inline constexpr size_t kNodeNameBytesMax = 64;
// Enough for an IPv6 address in brackets with scope and port, which has at most 60 bytes.
inline constexpr size_t kAddressBytesMax = 64;
inline constexpr size_t kMetadataBytesMax = 512;
// How many updates the decoder accepts in one datagram. In fact far fewer fit.
inline constexpr size_t kUpdatesMax = 64;
inline constexpr size_t kDatagramBytesMax = 1400;  // Larger datagrams are dropped unread.
inline constexpr size_t kPushPullMembersMax = 32768;
inline constexpr size_t kPushPullBytesMax = 32 << 20;

struct GossipHeader {
  uint16_t version = kGossipVersion;
  Id128 cluster;
  MemberId sender;
  uint64_t map_version = 0;

  bool Readable() const { return version == kGossipVersion; }
  friend bool operator==(const GossipHeader&, const GossipHeader&) = default;
};

struct GossipOnly {
  friend bool operator==(const GossipOnly&, const GossipOnly&) = default;
};
struct Ping {
  uint64_t sequence = 0;
  std::string name;
  Id128 nonce;
  friend bool operator==(const Ping&, const Ping&) = default;
};
struct PingAck {
  uint64_t sequence = 0;
  Id128 nonce;
  friend bool operator==(const PingAck&, const PingAck&) = default;
};
struct PingReq {
  uint64_t sequence = 0;
  std::string name;
  Id128 nonce;
  friend bool operator==(const PingReq&, const PingReq&) = default;
};
struct Nack {
  uint64_t sequence = 0;
  friend bool operator==(const Nack&, const Nack&) = default;
};
using GossipBody = std::variant<GossipOnly, Ping, PingAck, PingReq, Nack>;

struct GossipDatagram {
  GossipHeader header;
  GossipBody body;
  std::vector<Member> updates;
  friend bool operator==(const GossipDatagram&, const GossipDatagram&) = default;
};

struct PushPull {
  GossipHeader header;
  std::vector<Member> members;
  GossipDigest digests = {};           // One number for each bucket, or empty.
  std::vector<uint16_t> buckets = {};  // Numbers of buckets, each below kDigestBuckets.
  friend bool operator==(const PushPull&, const PushPull&) = default;
};

std::vector<std::byte> Encode(const GossipDatagram& datagram);
std::vector<std::byte> Encode(const PushPull& push_pull);

// Return the exact number of bytes after encoding. The size of a datagram is the size of its header
// and body plus the sizes of its updates.
size_t EncodedBytes(const Member& update);
size_t EncodedBytes(const GossipHeader& header, const GossipBody& body);

// If a message has a protocol version that this program cannot read, only its header is decoded.
absl::StatusOr<GossipDatagram> DecodeDatagram(std::span<const std::byte> bytes);
absl::StatusOr<PushPull> DecodePushPull(std::span<const std::byte> bytes);

// Check a name, an address or metadata against the limits above. Names and addresses must be
// printable ASCII without blanks.
absl::Status CheckName(std::string_view name);
absl::Status CheckAddress(std::string_view address);
absl::Status CheckMetadata(std::string_view metadata);

// The other checks that gossip.capnp names.
absl::Status CheckMemberId(const MemberId& id);
absl::Status CheckUpdate(const Member& member);
absl::Status CheckBuckets(const PushPull& push_pull);

}  // namespace troupe
