// Tests of the children that docs/guide/failure.md shows.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>

#include "feed.troupe.h"
#include "troupe/patterns/child_objects.h"
#include "troupe/testing/harness.h"

namespace {

using ::testing::HasSubstr;
using troupe::ChildObjects;
using troupe::Strategy;
using troupe::testing::Harness;

// Simulates a reader of a feed whose server closes each connection after two lines.
class FeedReader final : public Reader::Actor {
 public:
  explicit FeedReader(std::string url) : url_(std::move(url)) {}

 private:
  Task<std::string> Next() override {
    if (lines_ == 2) throw troupe::Error(troupe::ErrorKind::kDisconnected, "connection reset");
    co_return url_ + " " + std::to_string(++lines_);
  }
  const std::string url_;
  int lines_ = 0;
};

class TickerActor final : public Ticker::Actor {
  Task<void> OnActivate() override {
    children_.emplace(context(), troupe::ChildObjectsOptions{.strategy = Strategy::kOneForOne});
    feed_ = children_->Start<FeedReader>("feed", std::string("wss://example.org/ticks"));
    co_return;
  }
  Task<std::string> Poll() override {
    auto next = feed_.Next();
    auto line = co_await Settled(next);
    if (!line.ok()) co_return "none: the feed is connected again";
    ++state_.lines;
    co_return line.value();
  }

  std::optional<ChildObjects> children_;
  Reader::Ref feed_;
};

TEST(Ticker, GoesOnWithANewConnection) {
  Harness harness;
  harness.Host<TickerActor>();
  auto ticker = harness.Get<Ticker>("t");
  EXPECT_EQ(harness.Await(ticker.Poll()), "wss://example.org/ticks 1");
  EXPECT_EQ(harness.Await(ticker.Poll()), "wss://example.org/ticks 2");
  EXPECT_THAT(harness.Await(ticker.Poll()), HasSubstr("connected again"));
  EXPECT_EQ(harness.Await(ticker.Poll()), "wss://example.org/ticks 1");
}

TEST(Ticker, StartsItsFeedOnWhicheverNodeItIs) {
  Harness harness({.nodes = 3});
  harness.Host<TickerActor>();
  auto ticker = harness.Get<Ticker>("t");
  EXPECT_EQ(harness.Await(ticker.Poll()), "wss://example.org/ticks 1");
  harness.Failover(ticker);
  EXPECT_EQ(harness.Await(ticker.Poll()), "wss://example.org/ticks 1");
}

}  // namespace
