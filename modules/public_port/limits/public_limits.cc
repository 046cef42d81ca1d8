#include "troupe/public_port/limits/public_limits.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/patterns/topics/topic_reader.h"

namespace troupe {
namespace {

// Buffers are counted in steps, so that the usual small message needs no lock. The memory that the
// port allows for each connection covers the first step.
constexpr size_t kBufferStepBytes = 4 << 10;
// An owner whom this node holds back hardly gets so far over its rate.
constexpr absl::Duration kFanOutDebtMax = absl::Seconds(10);
// Results of this size are dropped if their owner is this far over its rate.
constexpr size_t kLargeResultsBytes = 64 << 10;
constexpr absl::Duration kDebtOfReadsMax = absl::Seconds(5);

Refusal OverLimit(PublicReason limit, const Owner& owner, size_t most, const char* of_what,
                  absl::Duration wait = absl::Seconds(1)) {
  return {
      .reason = limit,
      .why = absl::StrCat("this ", owner.is_user() ? "user" : "address", " is over its limit of ",
                          most, " ", of_what, " (setting ", SettingOf(limit), ")"),
      .wait = wait};
}

}  // namespace

// ---- Seat

Seat::Seat(PublicLimits& limits, const Owner& peer) : limits_(limits) {
  ++limits_.figures_.connections;
  connection_.emplace(limits_.connections_, peer, 1, [this](Shares::Cause cause) {
    if (cause == Shares::Cause::kAllTaken)
      return Evict({PublicReason::kEvicted, "the port is full, and this owner has the most of it"});
    Evict({PublicReason::kAddressConnections,
           "this owner has too many connections, and loses its oldest"});
  });
  bytes_.emplace(limits_.bytes_, peer, 0, [this](Shares::Cause) {
    Evict({PublicReason::kBuffers,
           "the buffers of the port are full, and this owner has the most of them"});
  });
}

Seat::~Seat() {
  const std::lock_guard lock(limits_.mutex_);
  --limits_.figures_.connections;
  connection_.reset();
  bytes_.reset();
  stream_.reset();
}

kj::Promise<Seat::Eviction> Seat::WhenEvicted(Host& host) {
  const std::lock_guard lock(limits_.mutex_);
  if (eviction_ != nullptr) return Eviction(*eviction_);
  auto pair = kj::newPromiseAndFulfiller<Eviction>();
  host_ = &host;
  evicted_ = std::make_shared<Fulfiller>(kj::mv(pair.fulfiller));
  return kj::mv(pair.promise);
}

void Seat::Evict(Refusal why) {
  if (eviction_ != nullptr) return;
  eviction_ = std::make_unique<Eviction>(Eviction{std::move(why), connection_->owner()});
  if (host_ == nullptr) return;
  // Only the seat's own thread may touch the fulfiller, and the seat may be gone by then.
  host_->PostControl([weak = std::weak_ptr(evicted_), eviction = *eviction_]() mutable {
    if (const auto fulfiller = weak.lock()) (*fulfiller)->fulfill(std::move(eviction));
  });
}

void Seat::GiveTo(const Owner& owner) {
  connection_->GiveTo(owner);
  bytes_->GiveTo(owner);
  limits_.LimitConnectionsOf(owner);
}

std::optional<Refusal> Seat::Forward(absl::Time now, const std::string& address) {
  if (address == forwarded_) return std::nullopt;
  const std::lock_guard lock(limits_.mutex_);
  GiveTo(Owner("", address));  // Also if it is refused, because the refusal may have to wait.
  if (forwarded_.empty()) {
    if (auto why = limits_.TakeConnection(now, address)) return why;
    charged_ = address;
  }
  forwarded_ = address;
  return std::nullopt;
}

void Seat::Identify(absl::Time now, const Owner& owner) {
  if (owner == connection_->owner()) return;  // Only this thread changes the owner.
  const std::lock_guard lock(limits_.mutex_);
  GiveTo(owner);
  // A user pays for its connection with its first request, so that thousands behind one router can
  // connect at once. A user who is over its rate cannot pay, so then the address stays charged.
  const Rate rate = limits_.RateOf(owner);
  if (charged_.empty() || !owner.is_user() ||
      limits_.requests_.Wait(now, owner.text(), rate) > absl::ZeroDuration()) {
    return;
  }
  const Owner address("", std::exchange(charged_, ""));
  limits_.new_connections_.Refund(now, address.text(), limits_.RateOf(address), 1);
}

std::optional<Refusal> Seat::BeginStream() {
  const Owner& owner = connection_->owner();
  if (!owner.is_user()) return std::nullopt;
  const std::lock_guard lock(limits_.mutex_);
  const size_t most = limits_.options_.user_connections;
  if (limits_.streams_.HeldBy(owner) >= most)
    return OverLimit(PublicReason::kUserConnections, owner, most, "sockets and streams");
  stream_.emplace(limits_.streams_, owner, 1);
  return std::nullopt;
}

void Seat::EndStream() {
  const std::lock_guard lock(limits_.mutex_);
  stream_.reset();
}

void Seat::HoldBytes(size_t bytes) {
  bytes -= bytes % kBufferStepBytes;
  if (std::exchange(counted_bytes_, bytes) == bytes) return;
  const std::lock_guard lock(limits_.mutex_);
  bytes_->Resize(bytes);
  while (limits_.bytes_.total() > limits_.bytes_max_) limits_.bytes_.EvictFromLargest();
}

// ---- Connections

PublicLimits::Seated PublicLimits::Accept(absl::Time now, const std::string& address, Peer peer,
                                          size_t room) {
  std::unique_ptr<Seat> seat;  // Its destructor takes the lock, so it must outlive the guard.
  const std::lock_guard lock(mutex_);
  if (peer == Peer::kClient) {
    if (auto why = TakeConnection(now, address)) return {.refusal = std::move(why)};
  }
  const Owner owner("", address);
  seat.reset(new Seat(*this, owner));
  if (peer == Peer::kClient) {
    seat->charged_ = address;
    LimitConnectionsOf(owner);
  }
  // If the room has shrunk, the port follows slowly, and does not close thousands at once.
  for (int i = 0; i < 2 && connections_.total() > room && seat->eviction_ == nullptr; ++i)
    connections_.EvictFromLargest();
  if (seat->eviction_ == nullptr) return {.seat = std::move(seat)};
  return {.refusal = PortFull(room)};
}

Refusal PublicLimits::PortFull(size_t room) {
  return {PublicReason::kPortFull, "this server has no room for more connections",
          absl::StrCat("the setting, ulimit -n and memory allow ", room, " connections")};
}

std::optional<Refusal> PublicLimits::TakeConnection(absl::Time now, const std::string& address) {
  const Owner owner("", address);
  const absl::Duration wait = new_connections_.Wait(now, address, RateOf(owner));
  if (wait > absl::ZeroDuration()) {
    return OverLimit(PublicReason::kAddressRate, owner, options_.address_rate,
                     "new connections per second", wait);
  }
  new_connections_.Charge(now, address, RateOf(owner), 1);
  return std::nullopt;
}

// The oldest connection goes, and not the new one. Otherwise one anonymous client could keep out
// all users behind its router, whose connections are anonymous at first.
void PublicLimits::LimitConnectionsOf(const Owner& owner) {
  const size_t streams = owner.is_user() ? options_.user_connections : 0;
  if (connections_.HeldBy(owner) > options_.address_connections + streams)
    connections_.EvictFrom(owner);
}

void PublicLimits::SetBytesMax(size_t bytes) {
  const std::lock_guard lock(mutex_);
  bytes_max_ = bytes;
}

// ---- Rates

Rate PublicLimits::RateOf(const Owner& owner) const {
  return Rate::PerSecond(owner.is_user() ? options_.user_rate : options_.address_rate);
}

Refusal PublicLimits::OverRate(const Owner& owner, absl::Duration wait) const {
  return OverLimit(owner.is_user() ? PublicReason::kUserRate : PublicReason::kAddressRate, owner,
                   owner.is_user() ? options_.user_rate : options_.address_rate,
                   "requests per second", wait);
}

std::optional<Refusal> PublicLimits::Take(absl::Time now, const Owner& owner, size_t cost) {
  const Rate rate = RateOf(owner);
  const std::lock_guard lock(mutex_);
  if (const auto wait = requests_.Wait(now, owner.text(), rate); wait > absl::ZeroDuration())
    return OverRate(owner, wait);
  requests_.Charge(now, owner.text(), rate, cost);
  ++figures_.requests;
  return std::nullopt;
}

void PublicLimits::ChargeBytes(absl::Time now, const Owner& owner, size_t bytes) {
  const size_t cost = CostOf(bytes) - 1;
  if (cost == 0) return;
  const std::lock_guard lock(mutex_);
  requests_.Charge(now, owner.text(), RateOf(owner), cost);
}

std::optional<Refusal> PublicLimits::WhyDropResults(absl::Time now, const Owner& owner,
                                                    size_t bytes) {
  if (bytes < kLargeResultsBytes) return std::nullopt;
  const Rate rate = RateOf(owner);
  const std::lock_guard lock(mutex_);
  if (requests_.Wait(now, owner.text(), rate) < kDebtOfReadsMax) return std::nullopt;
  requests_.Charge(now, owner.text(), rate, CostOf(bytes) - 1);
  return OverRate(owner, requests_.Wait(now, owner.text(), rate));
}

std::optional<Refusal> PublicLimits::TakeOfRules(absl::Time now, const Owner& owner,
                                                 const std::string& address,
                                                 std::span<const Rule::Limit* const> limits) {
  if (limits.empty()) return std::nullopt;
  // The text of the rule is part of the key, so a count outlasts changes to other rules.
  const auto key_of = [&](const Rule::Limit& limit) {
    return absl::StrCat(limit.rule, "\n", limit.per_address ? address : owner.text());
  };
  const std::lock_guard lock(mutex_);
  for (const Rule::Limit* limit : limits) {
    const auto wait = of_rules_.Wait(now, key_of(*limit), Rate::Per(limit->period, limit->count));
    if (wait == absl::ZeroDuration()) continue;
    const int64_t seconds = absl::ToInt64Seconds(absl::Ceil(wait, absl::Seconds(1)));
    return Refusal{PublicReason::kRuleLimit,
                   absl::StrCat("too many requests of this kind: try again in ", seconds, " s"),
                   absl::StrCat("over the limit of the rule '", limit->rule, "'"), wait};
  }
  for (const Rule::Limit* limit : limits)
    of_rules_.Charge(now, key_of(*limit), Rate::Per(limit->period, limit->count), 1);
  return std::nullopt;
}

absl::Duration PublicLimits::ChargeFanOut(absl::Time now, uint64_t owner, size_t deliveries) {
  const std::string key = absl::StrCat(owner);
  const Rate rate = Rate::PerSecond(options_.fan_out_rate);
  const std::lock_guard lock(mutex_);
  if (fan_out_.Wait(now, key, rate) >= kFanOutDebtMax) return rate.each * deliveries;
  fan_out_.Charge(now, key, rate, deliveries);
  fan_out_refused_until_ = std::max(fan_out_refused_until_, now + fan_out_.Wait(now, key, rate));
  return absl::ZeroDuration();
}

std::optional<Refusal> PublicLimits::WhyNoFanOut(absl::Time now, const Owner& owner) {
  std::unique_lock lock(mutex_);
  if (now >= fan_out_refused_until_) return std::nullopt;  // This spares most requests the hash.
  lock.unlock();
  const std::string key = absl::StrCat(HashOfOwner(owner.text()));
  lock.lock();
  const absl::Duration wait = fan_out_.Wait(now, key, Rate::PerSecond(options_.fan_out_rate));
  if (wait == absl::ZeroDuration()) return std::nullopt;
  return OverLimit(PublicReason::kFanOut, owner, options_.fan_out_rate,
                   "deliveries to readers per second", wait);
}

PublicLimits::Figures PublicLimits::figures() const {
  const std::lock_guard lock(mutex_);
  return figures_;
}

}  // namespace troupe
