// The pure parts of the public port's limits.
#include <gtest/gtest.h>

#include <list>

#include "troupe/public_port/limits/proxies.h"
#include "troupe/public_port/limits/public_limits.h"

namespace troupe {
namespace {

TEST(RateTable, StaysBoundedAndRemembersABusyKeyAmongAFloodOfOthers) {
  const absl::Time now = absl::UnixEpoch();
  const Rate rate = Rate::PerSecond(10);
  RateTable table;
  table.Charge(now, "busy", rate, 20);
  for (size_t i = 0; i < 3 * RateTable::kKeysMax; ++i) {
    table.Charge(now, std::to_string(i), rate, 1);
    if (i % 10000 != 0) continue;
    ASSERT_EQ(table.Wait(now, "busy", rate), absl::Milliseconds(100));
  }
  EXPECT_LE(table.size(), 2 * RateTable::kKeysMax);
  EXPECT_EQ(table.Wait(now + absl::Milliseconds(100), "busy", rate), absl::ZeroDuration());
}

TEST(Shares, TheOwnerWithMostLosesItsOldestAndAddressesYieldToUsers) {
  Shares shares;
  std::list<Shares::Share> held;
  std::string evicted;
  const auto hold = [&](const char* user, size_t amount, char name) {
    held.emplace_back(shares, Owner(user, "1.1.1.1"), amount,
                      [&evicted, name](Shares::Cause) { evicted += name; });
  };
  hold("ann", 1, 'a');
  hold("bob", 4, 'b');
  hold("", 1, 'c');
  hold("eve", 2, 'd');
  hold("eve", 3, 'e');
  hold("", 1, 'f');
  held.back().GiveTo(Owner("cid", ""));
  EXPECT_TRUE(shares.AnotherHasMore(Owner("ann", ""), 3));
  EXPECT_FALSE(shares.AnotherHasMore(Owner("ann", ""), 4));
  while (shares.total() > 0) shares.EvictFromLargest();
  EXPECT_EQ(evicted, "dcbeaf");
  held.front().Resize(7);
  EXPECT_EQ(shares.total(), 0u);
}

TEST(PublicLimits, AnAddressPaysOnlyForTheConnectionsThatGetNoUser) {
  const absl::Time now = absl::UnixEpoch();
  PublicLimits limits({.user_rate = 1, .address_rate = 2});
  const auto connect = [&](const std::string& user) {
    const auto seated = limits.Accept(now, "router", PublicLimits::Peer::kClient, 10);
    if (seated.seat != nullptr) seated.seat->Identify(now, Owner(user, "router"));
    limits.Take(now, Owner(user, "router"));
    return seated.seat != nullptr;
  };
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(connect(std::to_string(i)));
  for (int i = 0; i < 2 + 4; ++i) ASSERT_TRUE(connect("eve"));  // Her own rate, and the address's.
  EXPECT_FALSE(connect("eve"));
  EXPECT_EQ(limits.figures().connections, 0u);
}

TEST(Proxies, BelievesOnlyWhatNamedProxiesHaveAppended) {
  const Proxies proxies({"10.0.0.0/8", "fd00::1"});
  EXPECT_EQ(proxies.ClientOf("11.0.0.0:5", "1.1.1.1"), "11.0.0.0");
  EXPECT_EQ(proxies.ClientOf("10.9.9.9:5", "6.6.6.6, 1.1.1.1:80 , 10.0.0.1"), "1.1.1.1");
  EXPECT_EQ(proxies.ClientOf("[fd00::1]:5", "::ffff:1.1.1.1"), "1.1.1.1");
  EXPECT_EQ(proxies.ClientOf("10.0.0.1:5", "6.6.6.6, unknown"), "10.0.0.1");
  EXPECT_EQ(proxies.ClientOf("10.0.0.1:5", "2001:db8::1"), proxies.ClientOf("[2001:db8::2]:5", ""));
  EXPECT_EQ(proxies.ClientOf("10.0.0.1:5", "2001:db8:0:1:2::3"), "2001:db8:0:1::/64");
  for (const char* wrong : {"", "cafe", "10.0.0.0/33", "::/-1"})
    EXPECT_FALSE(Proxies::IsNetwork(wrong));
}

}  // namespace
}  // namespace troupe
