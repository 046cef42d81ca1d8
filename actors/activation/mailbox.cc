#include "troupe/actors/activation/mailbox.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "troupe/actors/calls/caller_address.h"
#include "troupe/actors/channels/held_letter.h"

namespace troupe {
namespace {

// Returns true if `call`, of a public port's `owner`, has to run after `earlier`.
bool MustFollow(const InboundCall& call, std::string_view owner, const InboundCall& earlier) {
  const CallHeader &own = call.header(), &other = earlier.header();
  const std::string_view other_owner = PublicOwnerOf(other.metadata);
  if (other_owner == owner || other.claim != nullptr) return true;
  if (IsFromActor(earlier)) return false;
  // An anonymous session keeps the order of its calls even if its address changes (C8).
  return other_owner.empty() ||
         (own.sending.sender == other.sending.sender && own.sending.lane == other.sending.lane);
}

// Returns the index, up to `last`, at which the owners of a public port take turns (C20): a new
// call overtakes the second and later waiting calls of others. So a user who floods a slow actor
// delays another by one call, and not by its whole backlog.
size_t PlaceAmongOwners(const Mailbox& mailbox, const InboundCall& call, size_t last) {
  const std::string_view owner = last < 2 ? "" : PublicOwnerOf(call.header().metadata);
  if (owner.empty()) return last;
  size_t index = last;
  for (; index > 0; --index) {
    const InboundCall* earlier = mailbox.at(index - 1).call.get();
    if (earlier != nullptr && MustFollow(call, owner, *earlier)) break;
  }
  absl::flat_hash_set<std::string_view> in_this_round;
  for (; index < last; ++index) {
    const InboundCall* other = mailbox.at(index).call.get();
    if (other == nullptr || IsFromActor(*other)) continue;
    if (!in_this_round.insert(PublicOwnerOf(other->header().metadata)).second) break;
  }
  return index;
}

}  // namespace

const InboundCall* Mailbox::FirstCall() const {
  return entries_.empty() ? nullptr : at(0).call.get();
}

size_t Mailbox::CountTold() const {
  size_t count = 0;
  for (size_t i = 0; i < size(); ++i) {
    const InboundCall* call = at(i).call.get();
    count += call != nullptr && IsToldLetter(call->header().id);
  }
  return count;
}

void Mailbox::CountIn(const InboundCall& call) {
  calls_of_clients_ += !IsFromActor(call);
  if (call.header().claim == nullptr) return;
  if (by_claim_ == nullptr) {
    by_claim_ = std::make_unique<absl::flat_hash_map<Id128, size_t>>();
  }
  ++(*by_claim_)[call.header().claim->id];
}

void Mailbox::CountOut(const InboundCall& call) {
  calls_of_clients_ -= !IsFromActor(call);
  if (call.header().claim == nullptr) return;
  const auto count = by_claim_->find(call.header().claim->id);
  if (--count->second == 0) by_claim_->erase(count);
  if (by_claim_->empty()) by_claim_ = nullptr;
}

// Returns the index for a new call of a client. That is usually the end. But within a long backlog
// of other entries, the calls of clients alternate with these, so that they do not all miss their
// deadlines (C20). That never changes their order among themselves.
size_t Mailbox::PlaceForClient() const {
  constexpr size_t kNeverOvertaken = 64;
  if (size() <= kNeverOvertaken + 2 * calls_of_clients_) return size();
  size_t index = 0;
  for (size_t left = calls_of_clients_; left > 0; ++index)
    left -= at(index).call.get() != nullptr && !IsFromActor(*at(index).call);
  return std::clamp(index + 1, kNeverOvertaken, size());
}

void Mailbox::Put(kj::Own<InboundCall> call) {
  first_deadline_ = std::min(first_deadline_, call->deadline());
  const size_t index =
      IsFromActor(*call) ? size() : PlaceAmongOwners(*this, *call, PlaceForClient());
  CountIn(*call);
  entries_.insert(entries_.begin() + static_cast<ptrdiff_t>(taken_ + index), {kj::mv(call), {}});
}

void Mailbox::PutFirst(kj::Own<InboundCall> call) {
  first_deadline_ = std::min(first_deadline_, call->deadline());
  CountIn(*call);
  entries_.insert(entries_.begin() + static_cast<ptrdiff_t>(taken_), {kj::mv(call), {}});
}

void Mailbox::PutBack(kj::Own<InboundCall> call) {
  PutFirst(kj::mv(call));
  const auto first = entries_.begin() + static_cast<ptrdiff_t>(taken_);
  std::stable_partition(first, entries_.end(), [](const Entry& entry) {
    return entry.call.get() != nullptr && IsFromActor(*entry.call);
  });
}

bool Mailbox::PutWake(TableId part) {
  if ((waking_ & SetOf(part)) != 0) return false;
  waking_ |= SetOf(part);
  entries_.push_back({{}, {}, part});
  return true;
}

Mailbox::Entry Mailbox::Take(size_t index) {
  const auto first = entries_.begin() + static_cast<ptrdiff_t>(taken_);
  const auto place = first + static_cast<ptrdiff_t>(index);
  auto entry = kj::mv(*place);
  if (2 * index > size()) {
    entries_.erase(place);
  } else {
    std::move_backward(first, place, place + 1);
    ++taken_;
  }
  Compact();
  if (entry.call.get() != nullptr) CountOut(*entry.call);
  if (index < last_match_) --last_match_;
  waking_ &= ~SetOf(entry.part);
  return entry;
}

std::optional<size_t> Mailbox::Find(Matches matches) const {
  for (size_t i = 0; i < size(); ++i) {
    if (at(i).call.get() != nullptr && matches(*at(i).call)) return i;
  }
  return std::nullopt;
}

bool Mailbox::Contains(Matches matches) const {
  const InboundCall* last = last_match_ < size() ? at(last_match_).call.get() : nullptr;
  if (last != nullptr && matches(*last)) return true;
  const std::optional<size_t> found = Find(kj::mv(matches));
  last_match_ = found.value_or(0);
  return found.has_value();
}

std::vector<kj::Own<InboundCall>> Mailbox::TakeCalls(Matches matches) {
  std::vector<kj::Own<InboundCall>> out;
  std::erase_if(entries_, [&](Entry& entry) {
    if (entry.call.get() == nullptr || !matches(*entry.call)) return false;
    CountOut(*entry.call);
    out.push_back(kj::mv(entry.call));
    return true;
  });
  Compact();
  return out;
}

std::vector<kj::Own<InboundCall>> Mailbox::TakeLate(absl::Time now) {
  first_deadline_ = absl::InfiniteFuture();
  return TakeCalls([&](const InboundCall& call) {
    if (call.deadline() > now) first_deadline_ = std::min(first_deadline_, call.deadline());
    return call.deadline() <= now;
  });
}

std::vector<Mailbox::Entry> Mailbox::TakeAll() {
  std::vector<Entry> all;
  while (!empty()) all.push_back(Take(0));
  return all;
}

// Drops the taken entries once they are half of the vector, so that Take(0) takes constant time on
// average.
void Mailbox::Compact() {
  if (taken_ < size()) return;
  const auto first = entries_.begin() + static_cast<ptrdiff_t>(std::exchange(taken_, 0));
  entries_ = decltype(entries_)(std::move_iterator(first), std::move_iterator(entries_.end()));
}

}  // namespace troupe
