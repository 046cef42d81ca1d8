#include "troupe/actors/shard/wake_list.h"

#include <algorithm>

namespace troupe {
namespace {

// Wake times are read this far in advance, so that a shard seldom needs to read more often.
constexpr absl::Duration kListedAhead = absl::Seconds(3);
constexpr size_t kListedBytesAtOnce = 16 << 10;

IdRange TimedRows() { return IdRange::WakeRows(WakeRowId::kFirstTime, UINT64_MAX); }

}  // namespace

void WakeList::Clear() {
  due_.Clear();
  look_at_ = absl::InfiniteFuture();
  unchecked_.reset();
  reading_ = false;
  ++round_;
}

void WakeList::List(absl::Time now) {
  Clear();
  if (cold_ == nullptr) {
    return store_.ForEachWithoutRows([&](const ActorId& actor, const StoredActor& stored) {
      const WakeTime wake = BooksSummary::Of(stored.books).agenda.wake;
      if (!wake.never() && !wake.at_once()) due_.Set(actor, wake.Due(now));
    });
  }
  listed_ = TimedRows().first;
  look_at_ = absl::InfinitePast();
  if (now + kClocksApart < absl::FromUnixMillis(ShardSummary::Of(store_).reckoned_ms + 1))
    unchecked_ = listed_;
  ListMore(now);
}

absl::Time WakeList::NextListing() const {
  if (reading_) return absl::InfiniteFuture();
  return unchecked_ ? absl::InfinitePast() : look_at_;
}

void WakeList::ListMore(absl::Time now) {
  const bool earlier_wait = due_.next() <= now && due_.next() < look_at_ + absl::Milliseconds(1);
  if (NextListing() > now || earlier_wait) return;
  reading_ = true;
  const bool lists = look_at_ <= now;
  cold_->Read({{{lists ? listed_ : *unchecked_, TimedRows().end}}, kListedBytesAtOnce},
              [this, now, lists, round = round_](const ActorId& read) {
                if (round != round_) return;
                reading_ = false;
                const ActorId end = std::min(read, TimedRows().end);
                lists ? TakeRows(now, end) : CheckRows(now, end);
                on_listed_();
              });
}

void WakeList::Take(absl::Time now, const ActorId& row, const StoredActor& stored) {
  const ActorId actor(OwnerOf(row));
  if (!stored.tombstone() && !due_.Has(actor)) due_.Set(actor, ShardIndex::WakeOf(stored).Due(now));
}

void WakeList::TakeRows(absl::Time now, const ActorId& end) {
  const ActorId horizon = ShardIndex::RowOf({}, now + kListedAhead);
  ActorId next = end;
  store_.Scan({listed_, end}, [&](const ActorId& row, const StoredActor& stored) {
    if (row >= horizon) {
      next = row;
      return false;
    }
    Take(now, row, stored);
    return true;
  });
  listed_ = std::max(listed_, std::min(next, horizon));
  const auto first_unlisted = next == TimedRows().end ? std::nullopt : WakeRowId::Decode(next);
  look_at_ = first_unlisted ? absl::FromUnixMillis(static_cast<int64_t>(first_unlisted->at_ms))
                            : absl::InfiniteFuture();
}

void WakeList::CheckRows(absl::Time now, const ActorId& end) {
  store_.Scan({*unchecked_, end}, [&](const ActorId& row, const StoredActor& stored) {
    if (!stored.tombstone() && ShardIndex::WakeOf(stored).Due(now) <= now) Take(now, row, stored);
    return true;
  });
  unchecked_ = end == TimedRows().end ? std::nullopt : std::optional(end);
}

void WakeList::OnRetired(absl::Time now, const ActorId& actor, const WakeTime& wake) {
  if (cold_ == nullptr || wake.never() || wake.at_once()) return;
  if (wake.Due(now) < wake.at || ShardIndex::RowOf(actor, wake.at) < listed_) {
    if (!due_.Has(actor)) due_.Set(actor, wake.Due(now));
    return;
  }
  due_.Erase(actor);
  look_at_ = std::min(look_at_, wake.at);
}

}  // namespace troupe
