// PublicLimits: the limits that hold for a whole node: the connections and buffers that owners
// share, and the rates of each owner. docs/guide/public-limits.md explains them to users.
//
// Rates bound processor time. Their unit is one small request, which takes about 50 microseconds,
// and other work costs as many units as it takes of such time.
//
// Thread-safe. It returns refusals, which its callers log (refusals.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/permissions/rules.h"
#include "troupe/public_port/limits/rate_table.h"
#include "troupe/public_port/limits/refusals.h"
#include "troupe/public_port/limits/shares.h"
#include "troupe/public_port/public_port.h"

namespace troupe {

class PublicLimits;

// The place of one connection at the port, from before its TLS handshake until it is closed.
//
// A seat first belongs to the peer's address, and moves when the port learns more: to the client's
// address if the peer is a proxy, and to the user when a token has been checked. The control loop
// makes a seat, and then one worker uses it. It must be destroyed before its PublicLimits.
class Seat {
 public:
  ~Seat();
  KJ_DISALLOW_COPY(Seat);

  struct Eviction {
    Refusal why;
    Owner owner;
  };
  // Resolves when the connection must be dropped, to make room for others. Call it once.
  kj::Promise<Eviction> WhenEvicted(Host& host);

  // For each request that a proxy forwards. The first one counts as a new connection of `address`.
  std::optional<Refusal> Forward(absl::Time now, const std::string& address);
  // For each request or hello whose user is known, or is known to be anonymous.
  void Identify(absl::Time now, const Owner& owner);

  // Counts the connection as a socket or a stream of events, of which a user may have only few.
  std::optional<Refusal> BeginStream();
  void EndStream();

  // Says how much memory the connection holds for unfinished messages and unread answers.
  void HoldBytes(size_t bytes);

 private:
  friend class PublicLimits;
  using Fulfiller = kj::Own<kj::PromiseFulfiller<Eviction>>;

  // The mutex of the limits must be locked for these three.
  Seat(PublicLimits& limits, const Owner& peer);
  void GiveTo(const Owner& owner);
  void Evict(Refusal why);

  PublicLimits& limits_;
  // Only the seat's own thread uses these.
  std::string forwarded_;  // The address of the last request that a proxy has forwarded.
  std::string charged_;    // The address that has paid for this connection, until it has a user.
  size_t counted_bytes_ = 0;
  // The mutex of the limits guards the rest, because any thread may evict a seat.
  std::optional<Shares::Share> connection_, bytes_, stream_;
  std::unique_ptr<Eviction> eviction_;
  Host* host_ = nullptr;
  std::shared_ptr<Fulfiller> evicted_;
};

class PublicLimits {
 public:
  explicit PublicLimits(const PublicLimitOptions& options) : options_(options) {}

  // ---- Connections

  enum class Peer : uint8_t { kClient, kProxy };  // A proxy's own address has no limits.
  struct Seated {
    std::unique_ptr<Seat> seat = {};
    std::optional<Refusal> refusal = std::nullopt;  // Then there is no seat.
  };
  // Seats a new connection from `address`. If the port holds `room` connections already, the owner
  // who has most loses one, which may be the new one.
  Seated Accept(absl::Time now, const std::string& address, Peer peer, size_t room);
  static Refusal PortFull(size_t room);
  void SetBytesMax(size_t bytes);  // For Seat::HoldBytes(), of all connections together.

  // ---- Rates

  // Returns the cost of a request, an answer or a message of this size.
  static size_t CostOf(size_t bytes) { return 1 + bytes / (4 << 10); }
  Rate RateOf(const Owner& owner) const;
  // Charges a request, unless its owner has to wait. A refused request costs nothing.
  std::optional<Refusal> Take(absl::Time now, const Owner& owner, size_t cost = 1);
  // Charges the size of a body or an answer, after Take() has charged its request.
  void ChargeBytes(absl::Time now, const Owner& owner, size_t bytes);
  // Decides about the results of a read when they arrive. Their size is known only then, when the
  // owner may have hundreds on their way, and writing them all as JSON would block the worker. A
  // read has left no trace, so large results are dropped if their owner is far over its rate. The
  // owner pays for them all the same, because the actor has done the work.
  std::optional<Refusal> WhyDropResults(absl::Time now, const Owner& owner, size_t bytes);

  // Charges a request to the limits that rules set for it, unless one of them is used up.
  std::optional<Refusal> TakeOfRules(absl::Time now, const Owner& owner, const std::string& address,
                                     std::span<const Rule::Limit* const> limits);

  // One small call can cause a message for thousands of readers. ChargeFanOut() charges these
  // deliveries afterwards, to the owner that TopicPage::owners names. WhyNoFanOut() then holds the
  // owner's next calls back.
  //
  // An owner who calls through another node is not held back here. Once it is deep in debt,
  // ChargeFanOut() returns the time for which the topic has to rest instead. Otherwise it returns
  // 0.
  absl::Duration ChargeFanOut(absl::Time now, uint64_t owner, size_t deliveries);
  std::optional<Refusal> WhyNoFanOut(absl::Time now, const Owner& owner);

  struct Figures {
    size_t connections = 0;  // Also those that are evicted, but not closed yet.
    uint64_t requests = 0;
  };
  Figures figures() const;

 private:
  friend class Seat;
  Refusal OverRate(const Owner& owner, absl::Duration wait) const;
  // The mutex must be locked for these two.
  std::optional<Refusal> TakeConnection(absl::Time now, const std::string& address);
  void LimitConnectionsOf(const Owner& owner);

  const PublicLimitOptions options_;
  mutable std::mutex mutex_;
  Shares connections_, bytes_, streams_;
  size_t bytes_max_ = SIZE_MAX;
  // Each kind has its own table, so that the many keys of one do not push out those of another.
  RateTable requests_, new_connections_, of_rules_, fan_out_;
  absl::Time fan_out_refused_until_ = absl::InfinitePast();  // For any owner.
  Figures figures_;
};

}  // namespace troupe
