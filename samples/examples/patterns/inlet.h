// The example of docs/patterns/inlet.md: each record of a log reaches its actor exactly once.
#pragma once

#include <algorithm>
#include <string>

#include "events.troupe.h"
#include "troupe/actors/client.h"
#include "troupe/json/json.h"

// A larger record is rejected. A consumer cuts it off one byte later, so that it fits into a call.
inline constexpr size_t kRecordBytesMax = 256 << 10;

// Its key names one partition of one source, such as "TOPIC_ID-0".
class InletActor final : public Inlet::Actor {
  Task<InletState::Value> Progress() const override { co_return state_; }

  Task<void> Deliver(Batch::Value batch) override {
    if (batch.from > state_.next) throw InletBehind::Error({.next = state_.next});
    uint64_t least = batch.from;
    for (const Record::Value& record : batch.records) {
      const Stamp::Value& stamp = record.stamp;
      if (stamp.offset < least || stamp.offset >= batch.until)
        throw troupe::Error("the offsets of a batch must rise, from `from` to below `until`");
      least = stamp.offset + 1;
      if (state_.last && stamp.offset == state_.last->offset && stamp != *state_.last)
        throw troupe::Error("the source has another record at a known offset: give it a new id");
      if (stamp.offset < state_.next) continue;
      Send(record);
      state_.last = stamp;
    }
    state_.next = std::max(state_.next, batch.until);
    co_return;
  }

  void Send(const Record::Value& record) {
    Usage::Value usage;
    try {
      usage = Parse(record.value);
    } catch (const troupe::Error& error) {
      const Reject::Value reject{record.stamp.offset, error.what(),
                                 record.value.substr(0, kRecordBytesMax)};
      context().Tell<Outlet>("rejects").Add(context().key(), troupe::ToJson(reject));
      return;
    }
    // This stays outside of the `try`, because backpressure must undo the batch, and reject
    // nothing.
    context().Tell<Meter>(usage.meter).Use(usage.units);
  }

  // Must also refuse all that Tell() would refuse, such as a key that is too long or reserved.
  static Usage::Value Parse(const std::string& value) {
    if (value.size() > kRecordBytesMax) throw troupe::Error("the record has more than 256 KiB");
    auto usage = troupe::FromJson<Usage::Value>(value);
    if (usage.meter.empty() || usage.meter.size() > 100 || usage.meter[0] == '\0')
      throw troupe::Error("expected a meter with a name of 1 to 100 bytes");
    return usage;
  }
};

// One partition of a log, as its consumer sees it.
class Source {
 public:
  struct Offsets {
    uint64_t first, end;
  };
  virtual ~Source() = default;
  virtual troupe::Task<Offsets> Kept() = 0;
  virtual void Seek(uint64_t offset) = 0;
  // Returns the next batch, which is empty after a second without records. Throws if it cannot go
  // on exactly where it was.
  virtual troupe::Task<Batch::Value> Read() = 0;
};

// The consumer. It runs in a client, and ends only by an error.
inline troupe::Task<void> FeedInlet(troupe::Client& client, Inlet::Ref inlet, Source& source) {
  const InletState::Value progress = co_await inlet.Progress();
  const Source::Offsets kept = co_await source.Kept();
  if (progress.next < kept.first) {
    const std::string first = std::to_string(kept.first);
    throw troupe::Error("the source has dropped the records from " + std::to_string(progress.next) +
                        " to below " + first + ". To go on without them: troupe call Inlet/" +
                        inlet.key() + R"( deliver '{"batch": {"until": )" + first + "}}'");
  }
  if (progress.next > kept.end)
    throw troupe::Error("the source ends before the inlet's offset: give it a new id");
  // The inlet gets its last record again, to see that this is still the same source.
  source.Seek(std::max(kept.first, progress.last ? progress.last->offset : progress.next));
  for (;;) {
    const Batch::Value batch = co_await source.Read();
    // An empty batch is delivered, too, because that finds out about a restore.
    auto outcome = co_await troupe::Settled(inlet.Deliver(batch));
    while (!outcome.ok() && outcome.error().code() == troupe::ErrorCode::kCongested) {
      co_await client.Sleep(absl::Milliseconds(100));
      outcome = co_await troupe::Settled(inlet.Deliver(batch));
    }
    if (!outcome.ok()) troupe::Throw(outcome.error());
  }
}
