// The pure parts of the public port's limits.
#include <gtest/gtest.h>

#include "troupe/actors/worker/file_budget.h"
#include "troupe/public_port/limits/proxies.h"
#include "troupe/public_port/limits/public_limits.h"

namespace troupe {
namespace {

TEST(RateTable, StaysBoundedAndRemembersABusyKeyAmongAFloodOfOthers) {
  const absl::Time now = absl::UnixEpoch();
  RateTable table(10);
  table.Charge(now, "busy", 20);
  for (size_t i = 0; i < 3 * RateTable::kKeysMax; ++i) {
    table.Charge(now, std::to_string(i), 1);
    if (i % 10000 != 0) continue;
    ASSERT_EQ(table.Wait(now, "busy"), absl::Milliseconds(100));
  }
  EXPECT_LE(table.size(), 2 * RateTable::kKeysMax);
  EXPECT_EQ(table.Wait(now + absl::Milliseconds(100), "busy"), absl::ZeroDuration());
}

TEST(PublicLimits, OneAddressGetsFifteenThousandOfTwentyThousandFilesAndLeavesRoom) {
  const FileBudget files(20000, 1);
  PublicLimits limits({});
  kj::Vector<kj::Own<PublicLimits::Seat>> seats;
  for (;;) {
    auto seated = limits.SeatAtPort("one", files.OfPublic());
    if (seated.refusal) break;
    seats.add(kj::mv(seated.seat));
  }
  EXPECT_GE(seats.size(), 15000u);
  EXPECT_FALSE(limits.SeatAtPort("other", files.OfPublic()).refusal);
  EXPECT_EQ(files.WhyNoClient(files.OfPublic() + 1000, 1000), "");
  seats.clear();
  EXPECT_EQ(limits.figures().connections, 0u);
}

TEST(Proxies, BelievesOnlyWhatNamedProxiesHaveAppended) {
  const Proxies proxies({"10.0.0.0/8", "fd00::1"});
  EXPECT_EQ(proxies.ClientOf("11.0.0.0:5", "1.1.1.1"), "11.0.0.0");
  EXPECT_EQ(proxies.ClientOf("10.9.9.9:5", "6.6.6.6, 1.1.1.1:80 , 10.0.0.1"), "1.1.1.1");
  EXPECT_EQ(proxies.ClientOf("[fd00::1]:5", "::ffff:1.1.1.1"), "1.1.1.1");
  EXPECT_EQ(proxies.ClientOf("10.0.0.1:5", "6.6.6.6, unknown"), "10.0.0.1");
  EXPECT_EQ(proxies.ClientOf("10.0.0.1:5", "2001:db8::1"), proxies.ClientOf("[2001:db8::2]:5", ""));
  EXPECT_NE(proxies.ClientOf("10.0.0.1:5", "2001:db8:0:1::"), CountedPart("[2001:db8::]:5"));
  for (const char* wrong : {"", "cafe", "10.0.0.0/33", "::/-1"})
    EXPECT_FALSE(Proxies::IsNetwork(wrong));
}

}  // namespace
}  // namespace troupe
