// The examples of docs/guide/failure.md: a child that is restarted, and a watch.
#pragma once

#include "guide.troupe.h"
#include "troupe/patterns/child_objects.h"
#include "troupe/watches/watches.h"

// Plays a connection that breaks after two lines.
class FeedReader final : public Feed::Actor {
  Task<std::string> Next() override {
    if (lines_ == 2) throw troupe::Error(troupe::ErrorKind::kDisconnected, "connection reset");
    co_return "line " + std::to_string(++lines_);
  }
  int lines_ = 0;
};

class TickerActor final : public Ticker::Actor {
  Task<void> OnActivate() override {
    children_.emplace(context());
    feed_ = children_->Start<FeedReader>("feed");
    co_return;
  }
  Task<std::string> Poll() override {
    auto next = feed_.Next();
    auto line = co_await troupe::Settled(next);
    if (!line.ok()) co_return state_.latest + " (stale)";
    co_return state_.latest = line.value();
  }

  std::optional<troupe::ChildObjects> children_;
  Feed::Ref feed_;
};

class CourierActor final : public Courier::Actor {
  Task<void> Carry(std::string parcel) override {
    state_.parcels.push_back(parcel);
    co_return;
  }
  Task<void> Quit() override {
    context().Erase();
    co_return;
  }
};

class DispatcherActor final : public Dispatcher::Actor, public troupe::WithWatches {
  Task<void> Assign(std::string parcel, Courier::Ref to) override {
    state_.assigned[parcel] = to;
    WatchActor(context(), to);
    context().Tell(to).Carry(parcel);
    co_return;
  }
  Task<void> OnNotice(const troupe::Notice& notice) override {
    for (const auto& [parcel, courier] : state_.assigned)
      if (courier == notice.who) state_.waiting.push_back(parcel);
    std::erase_if(state_.assigned, [&](const auto& entry) { return entry.second == notice.who; });
    co_return;
  }
};
