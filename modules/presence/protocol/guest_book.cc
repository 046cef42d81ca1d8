#include "troupe/presence/protocol/guest_book.h"

#include "kj/debug.h"
#include "troupe/presence/presence.codec.h"
#include "troupe/rpc/status.h"

namespace troupe::presence {
namespace {

constexpr int kAgedAtOnce = 64;  // Guests. The actor's calls run in between.

template <typename Root, typename T>
T DecodeRow(std::string_view row) {
  T value;
  const auto read = [&](capnp::AnyPointer::Reader in) { ReadInto(in.getAs<Root>(), value); };
  const absl::Status status = codec::Parse(std::as_bytes(std::span(row)), kRowBytesMax, read);
  if (!status.ok()) Throw(ToException(status));
  return value;
}

template <typename Root, typename T>
std::string EncodeRow(const T& value) {
  capnp::MallocMessageBuilder message;
  Write(value, message.initRoot<Root>());
  const auto bytes = codec::ToBytes(message);
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

}  // namespace

Head DecodeHead(std::string_view row) { return DecodeRow<wire::GuestHead, Head>(row); }
std::string EncodeHead(const Head& head) { return EncodeRow<wire::GuestHead>(head); }

GuestBook::GuestBook(Rows rows, absl::Duration grace, uint64_t nonce)
    : rows_(rows),
      grace_ms_(absl::ToInt64Milliseconds(grace)),
      head_row_(rows.Read(kHeadRow)),
      head_(head_row_ ? DecodeHead(*head_row_) : Head{.nonce = nonce}) {
  now_ms_ = head_.written_ms;
  IndexAll();
}

bool GuestBook::IsCurrent() const {
  const Row row = rows_.Read(kHeadRow);
  return row == head_row_ || (row && head_row_ && *row == *head_row_);
}

Guest GuestBook::Read(uint64_t row) const {
  const Row bytes = rows_.Read(row);
  KJ_REQUIRE(bytes != nullptr, "a row of its users is missing");
  return DecodeRow<wire::GuestRow, Guest>(*bytes);
}

Guest GuestBook::Find(const std::string& user) const {
  const auto found = row_of_.find(user);
  return found == row_of_.end() ? Guest{user} : Read(found->second);
}

void GuestBook::Show(const std::string& user, bool present) {
  present ? void(present_.insert(user)) : void(present_.erase(user));
}

const std::string* GuestBook::NextEvent() const {
  return events_.empty() ? nullptr : &events_.begin()->second;
}

WakeTime GuestBook::NextWake() const {
  if (!events_.empty()) return WakeTime::AtOnce();
  if (due_.empty()) return {};
  return {absl::FromUnixMillis(due_.begin()->first - head_.ahead_ms),
          absl::FromUnixMillis(head_.written_ms - head_.ahead_ms)};
}

// ---- Changes

void GuestBook::Advance(absl::Time wall_now, const ClusterState& map) {
  const int64_t wall_ms = absl::ToUnixMillis(wall_now);
  const bool set_back =
      absl::Milliseconds(head_.written_ms - head_.ahead_ms - wall_ms) > kClocksApart;
  if (set_back) head_.ahead_ms = head_.written_ms - wall_ms;
  now_ms_ = wall_ms + head_.ahead_ms;

  const bool restored = std::exchange(head_.cluster, map.cluster) != map.cluster;
  bool ended = false;
  for (SeatNode& node : head_.nodes) {
    if (node.ended_ms != kNeverMs || (!restored && map.IsAlive(node.boot))) continue;
    node.ended_ms = now_ms_;
    ended = true;
  }
  if (ended) IndexAll();
  if (ended || set_back) WriteHead();
}

uint64_t GuestBook::NumberOf(Boot boot) {
  for (const SeatNode& node : head_.nodes) {
    if (node.boot == boot && node.ended_ms == kNeverMs) return node.number;
  }
  return head_.nodes.emplace_back(SeatNode{++head_.serial, boot}).number;
}

Guest::Taken GuestBook::Take(const Report& report) {
  Guest guest = Find(report.user);
  guest.Age(head_, grace_ms_, now_ms_);
  const uint64_t node = report.state == SeatState::kHere ? NumberOf(report.boot) : 0;
  const Guest::Taken taken = guest.Take(report, node, now_ms_);
  Put(std::move(guest));
  return taken;
}

void GuestBook::AgeSome() {
  for (int i = 0; i < kAgedAtOnce && !due_.empty() && due_.begin()->first <= now_ms_; ++i) {
    Guest guest = Find(due_.begin()->second);
    guest.Age(head_, grace_ms_, now_ms_);
    Put(std::move(guest));
  }
}

void GuestBook::EndEvent(const std::string& user) {
  Guest guest = Find(user);
  guest.present = !guest.present;
  guest.event = 0;
  Put(std::move(guest));
}

void GuestBook::Refuse(const std::string& user, std::string answer) {
  Guest guest = Find(user);
  guest.Refuse(std::move(answer), now_ms_);
  Put(std::move(guest));
}

void GuestBook::Clear() {
  for (uint64_t row = kHeadRow; row <= head_.guests; ++row) rows_.Delete(row);
}

// ---- Rows and indexes

void GuestBook::Put(Guest guest) {
  if (guest.NeedsEvent()) guest.event = ++head_.serial;
  const Guest before = Find(guest.user);
  if (guest == before) return;
  head_row_ = std::make_shared<const std::string>();  // Not current, in case a write throws.
  Unindex(before);
  Index(guest);
  if (guest.empty()) {
    DeleteRow(row_of_.extract(guest.user).mapped());
  } else {
    if (before.empty()) row_of_[guest.user] = ++head_.guests;
    rows_.Write(row_of_[guest.user], EncodeRow<wire::GuestRow>(guest));
  }
  WriteHead();
}

void GuestBook::DeleteRow(uint64_t row) {
  const uint64_t last = head_.guests--;
  if (row != last) {
    row_of_[Read(last).user] = row;
    rows_.Write(row, *rows_.Read(last));
  }
  rows_.Delete(last);
}

void GuestBook::WriteHead() {
  std::erase_if(head_.nodes,
                [&](const SeatNode& node) { return !seats_at_.contains(node.number); });
  ++head_.serial;
  head_.written_ms = now_ms_;
  head_.guests == 0 ? rows_.Delete(kHeadRow) : rows_.Write(kHeadRow, EncodeHead(head_));
  head_row_ = rows_.Read(kHeadRow);
}

void GuestBook::IndexAll() {
  due_.clear();
  seats_at_.clear();
  for (uint64_t row = 1; row <= head_.guests; ++row) {
    const Guest guest = Read(row);
    row_of_[guest.user] = row;
    Index(guest);
  }
}

void GuestBook::Index(const Guest& guest) {
  Show(guest.user, guest.present);
  if (guest.event != 0) events_[guest.event] = guest.user;
  if (const int64_t due = guest.Due(head_, grace_ms_); due != kNeverMs)
    due_.emplace(due, guest.user);
  for (const Seat& seat : guest.seats) ++seats_at_[seat.node];
}

void GuestBook::Unindex(const Guest& guest) {
  events_.erase(guest.event);
  due_.erase({guest.Due(head_, grace_ms_), guest.user});
  for (const Seat& seat : guest.seats) {
    if (--seats_at_[seat.node] == 0) seats_at_.erase(seat.node);
  }
}

}  // namespace troupe::presence
