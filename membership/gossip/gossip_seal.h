// GossipSeal: encrypts and authenticates outgoing gossip, and decrypts incoming gossip.
//
//   sealed = mark (4) | salt (16) | counter (8) | ciphertext | tag (16)
//
// Uses ChaCha20-Poly1305. Each process encrypts with a key of its own: HMAC-SHA256(cluster key,
// label, salt). The salt is random and new for each process, and the counter rises with each
// message. So no nonce is used twice with one key, however many members and datagrams there are.
// Random nonces of 96 bits would not be safe, because many members share a cluster key. The tag
// also protects the mark (which contains the version of this format), the salt, the counter, the
// kind of message (datagram or exchange) and the cluster's name. The cluster's id is in the
// encrypted part.
//
// Replayed packets are not detected, because they do little harm. Rumours are ranked by boot number
// and incarnation, so an old rumour changes nothing. An ack counts only once, for the ping with the
// same sequence number. A replayed ping is answered again, which is harmless. A replayed packet can
// make a dead member look as if it was heard just now. Refused connections to that member then do
// not count as evidence. But gossip still declares the member dead, because old packets neither
// answer a new ping nor refute a suspicion.
//
// Do not clone a running process: a virtual machine that is restored twice from one snapshot uses
// the same salt and counter values twice. Not thread-safe.
// Source: RFC 8439; key derivation after RFC 5869.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "troupe/membership/gossip/gossip_keys.h"
#include "troupe/runtime/ids.h"

namespace troupe {

inline constexpr size_t kSealBytes = 44;  // How many bytes encryption adds to a message.

// How a node treats encrypted and plain gossip. A running cluster turns encryption on in three
// steps: kAccept, kSend, kRequired. All nodes must have taken one step before any node takes the
// next. To turn encryption off, take the steps in reverse order.
enum class GossipSecrecy : uint8_t {
  kRequired,  // Sends encrypted gossip, and drops gossip that is not encrypted.
  kSend,      // Sends encrypted gossip, but accepts plain gossip, too.
  kAccept,    // Sends plain gossip, but accepts encrypted gossip, too.
};

// Counts the gossip messages that have arrived.
struct GossipSealCounters {
  uint64_t opened = 0;
  uint64_t plain = 0;           // Accepted, although not encrypted.
  uint64_t refused_plain = 0;   // Dropped: not encrypted, though this node has a key.
  uint64_t refused_sealed = 0;  // Dropped: encrypted, but this node has no key.
  // Dropped, because the message was damaged, meant for another cluster, or encrypted with a key
  // that this node does not have.
  uint64_t refused_foreign = 0;
  uint64_t dropped() const { return refused_plain + refused_sealed + refused_foreign; }
};

class GossipSeal {
 public:
  enum class Carrier : uint8_t { kDatagram = 1, kExchange = 2 };

  // `salt` must be random and new for every process.
  GossipSeal(std::string cluster_name, const Id128& salt, GossipSecrecy secrecy);

  // Replaces the keys. Messages that are on their way and use a removed key are lost.
  void SetKeys(GossipKeys keys);
  const GossipKeys& keys() const { return keys_; }
  bool Seals() const { return !keys_.empty() && secrecy_ != GossipSecrecy::kAccept; }

  // Returns the bytes to send: encrypted, or unchanged if this node sends plain gossip. Empty if
  // the crypto library failed.
  std::vector<std::byte> Seal(Carrier carrier, std::span<const std::byte> plain);
  // Returns the decrypted bytes. If the message must be dropped, returns PermissionDenied with the
  // reason, and counts the message.
  absl::StatusOr<std::vector<std::byte>> Open(Carrier carrier, std::span<const std::byte> bytes);

  const GossipSealCounters& counters() const { return counters_; }

 private:
  // Returns the associated data of the cipher, which the tag protects without encrypting it.
  std::string Bound(Carrier carrier, std::span<const std::byte> head) const;

  const std::string cluster_name_;
  const Id128 salt_;
  const GossipSecrecy secrecy_;
  GossipKeys keys_;
  GossipKey own_key_ = {};  // The key that encrypts, derived from the first key and salt_.
  uint64_t counter_ = 0;
  GossipSealCounters counters_;
};

}  // namespace troupe
