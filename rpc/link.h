// Link: one live connection to another process, after both sides have said hello.
//
// The dialer sends requests and the acceptor answers on the same link. If two nodes send requests
// to each other, each of them dials a link of its own, so their dials never collide. Use a link
// only on one event loop. The protocol is in wire.capnp.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/rpc/frame_stream.h"
#include "troupe/rpc/link_pulse.h"
#include "troupe/rpc/route.h"
#include "troupe/rpc/wire.capnp.h"
#include "troupe/runtime/host.h"

namespace troupe {

// A range of link versions. The version of a link says which frames may be sent on it. A link has
// the highest version that both sides speak (docs/protocol.md P10.1).
struct LinkVersions {
  uint16_t lowest = 0;
  uint16_t highest = 0;
};
LinkVersions SpokenLinkVersions();  // Those of this program.

// A connection is closed if the peer has not sent its hello within this time.
inline constexpr absl::Duration kHelloLimit = absl::Seconds(5);
inline constexpr size_t kHelloBytesMax = 64 << 10;  // The largest hello that is accepted.

// A connection of the kind kBulk has no hello and no frames: see
// modules/compute/bulk/bulk_connection.h. One of the kind kRelay leads to another node: see
// route.h.
enum class LinkKind : uint8_t { kControl = 0, kData = 1, kBulk = 2, kRelay = 3 };
enum class Role : uint8_t { kNode, kClient };

// What one side of a link says about itself in the hello.
struct Introduction {
  std::string cluster_name = "troupe";
  Id128 cluster;
  uint64_t generation = 0;
  Role role = Role::kNode;
  std::string node;
  Id128 nonce;
  Boot boot = 0;
  std::string address;
  std::string target;
  ProcessIdentity process;
  uint64_t map_version = 0;
  bool is_extra = false;  // True if the dialer has another link to this node, and can do without.
  LinkVersions versions = SpokenLinkVersions();
  uint32_t known_level = 1;  // Of a node: see membership/map/format_level.h.
  // The common name in the certificate of this side. Empty if it has shown no certificate. The
  // hello does not contain this name: the side that receives the hello reads it from the
  // certificate.
  std::string certificate;
};

void Encode(const Introduction& from, wire::Hello::Builder out);
Introduction Decode(wire::Hello::Reader in);

// Why a peer may not connect. For example, the peer has another cluster name.
struct RefusalReason {
  wire::Refusal::Reason reason;
  std::string detail;
};
// Checks whether a peer may connect to this node. Returns the reason to refuse it, or nullopt.
// `ours` is this node's hello, and `theirs` the peer's.
std::optional<RefusalReason> Judge(const Introduction& ours, const Introduction& theirs);

// How a link ended. Some ends are stronger evidence than others that the peer is dead
// (docs/protocol.md P5).
enum class LinkEnd : uint8_t {
  kClosed,
  kReset,
  kMalformed,
  // This side ended the link, because the bytes that it sent no longer reached the peer, or because
  // the peer had stopped answering (P1.8).
  kSilent,
};

class LinkRpc;

class Link final : private FrameSink {
 public:
  // Gets all frames in the order of arrival, then exactly one OnEnd(), unless the Link is destroyed
  // first.
  class Receiver {
   public:
    virtual void OnFrame(Link& link, Frame& frame) = 0;
    // OnEnd() is the last call for this link. The receiver may destroy the link within OnEnd().
    virtual void OnEnd(Link& link, LinkEnd end, std::string detail) = 0;

   protected:
    ~Receiver() = default;
  };

  // `host` belongs to the event loop that uses the link, and must outlive the link.
  Link(Host& host, std::unique_ptr<FrameStream> stream, Introduction peer, Side side,
       uint16_t version) noexcept;
  ~Link() noexcept(false);
  KJ_DISALLOW_COPY(Link);

  // Starts to deliver frames to `receiver`, including frames that arrived before this call.
  // `receiver` must outlive the link.
  void Start(Receiver& receiver);

  const Introduction& peer() const { return peer_; }
  uint16_t version() const { return version_; }  // On which the two sides have agreed.
  FrameStream& stream() { return *stream_; }
  LinkRpc& rpc();  // See link_rpc.h. Its calls end with the link.

  template <typename T>
  void Send(uint16_t kind, T&& header) {
    stream_->Send(kind, header);
  }

 private:
  struct Ending {
    LinkEnd how;
    std::string detail;
  };
  void OnFrame(Frame& frame) override;
  kj::Promise<Ending> ReadAll();
  kj::Promise<Ending> Watch();
  std::optional<Ending> Look();
  void SendSign(bool question);

  Host& host_;
  std::unique_ptr<FrameStream> stream_;
  Introduction peer_;
  const uint16_t version_;
  LinkPulse pulse_;
  Receiver* receiver_ = nullptr;
  kj::Own<LinkRpc> rpc_;  // Null until it is used.
  kj::Promise<void> running_ = nullptr;
};

// The result of dialing: a link, or the reason why there is none.
struct DialedLink {
  DialOutcome outcome;  // kConnected even if the acceptor refused the hello.
  kj::Own<Link> link;   // Null on failure.
  std::optional<wire::Refusal::Reason> refused;
  std::string detail;
};

// Connects to a node and exchanges hellos, both within `limit`. The promise never rejects.
kj::Promise<DialedLink> DialLink(Host& host, const Route& route, LinkKind link_kind,
                                 uint16_t worker, Introduction ours, absl::Duration limit);

// ---- The accepting side.

// The first bytes that a dialer sends (wire.capnp).
struct Preamble {
  kj::byte bytes[16] = {};
};
Preamble MakePreamble(LinkKind link_kind, uint16_t worker, bool encrypted);

// What the first bytes of a new connection say: whether the peer uses troupe's protocol or another
// one.
struct Greeting {
  enum class Kind { kTroupe, kOther } kind = Kind::kOther;
  LinkKind link_kind = LinkKind::kData;
  uint16_t worker = 0;
  bool encrypted = false;   // True if all that follows is encrypted with TLS.
  std::string first_bytes;  // If the peer uses another protocol: the bytes read so far.
};

// Reads the preamble. Rejects when the peer sends nothing within kHelloLimit or disconnects.
kj::Promise<Greeting> ReadGreeting(Host& host, kj::AsyncIoStream& stream);

// Answers the peer's hello. If this process has certificates, encrypts the connection first.
// Resolves to the link, or sends a refusal and then rejects with the reason. A peer is refused if
// it says that it is a node, but its certificate is not one of a node. Every other peer is checked
// by both Judge() and the caller's function `judge`, and is refused if one of them returns a
// reason.
using JudgePeer = kj::Function<std::optional<RefusalReason>(const Introduction& theirs)>;
kj::Promise<kj::Own<Link>> AcceptLink(Host& host, kj::Own<kj::AsyncIoStream> stream,
                                      Introduction ours, JudgePeer judge);

// Reads the peer's hello without encryption, and refuses the peer.
kj::Promise<void> RefuseLink(Host& host, kj::Own<kj::AsyncIoStream> stream, Introduction ours,
                             RefusalReason reason);

// Returns a stream that reads as `first` followed by the bytes of `stream`.
kj::Own<kj::AsyncIoStream> PrefixedStream(std::string first, kj::Own<kj::AsyncIoStream> stream);

}  // namespace troupe
