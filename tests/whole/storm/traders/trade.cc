#include "traders/trade.h"

#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "troupe/rpc/status.h"

namespace troupe::sim {
namespace {

constexpr size_t kDescribedTradesMax = 20;
constexpr absl::Duration kTradeDeadline = absl::Seconds(20);
constexpr absl::Duration kHastyTradeDeadline = absl::Seconds(1);
// Deadline for transactions. It is short, because in some runs locks expire so soon
// (TradeMix::hold_limit) that some transactions can never commit.
constexpr absl::Duration kDealDeadline = absl::Seconds(6);
const std::vector<std::string> kMerchants = {"merchant1", "merchant2"};
const std::vector<std::string> kTraders = {"trader0", "trader1", "trader2", "trader3"};
const std::vector<std::string> kMortals = {"mortal0", "mortal1"};
const std::vector<std::string> kBrokers = {"broker0", "broker1"};

}  // namespace

TradeFloor::TradeFloor(Testbed& bed, Random random, const TradeMix& mix)
    : Workload("traders", bed, random), mix_(mix) {
  for (const auto& client : clients()) bed_.AddClient(client);
}

const std::vector<std::string>& TradeFloor::clients() { return kMerchants; }
const std::vector<std::string>& TradeFloor::traders() { return kTraders; }
const std::vector<std::string>& TradeFloor::mortals() { return kMortals; }
const std::vector<std::string>& TradeFloor::brokers() { return kBrokers; }

std::vector<std::string> TradeFloor::Everyone() {
  std::vector<std::string> out;
  for (const auto* some : {&kTraders, &kMortals, &kBrokers}) {
    out.insert(out.end(), some->begin(), some->end());
  }
  return out;
}

Trader::Ref TradeFloor::At(const std::string& client, const std::string& key) {
  return bed_.client(client).Get<Trader>(
      key, {.deadline = random_.Chance(0.1) ? kHastyTradeDeadline : kTradeDeadline});
}

std::string TradeFloor::DescribeOpen() {
  std::string out = Workload::DescribeOpen();
  size_t said = 0;
  for (const auto& [number, open] : calls_) {
    if (++said > kDescribedTradesMax) break;
    absl::StrAppend(&out, "\n  ", open.what, ", since ", absl::FormatDuration(Now() - open.since));
  }
  return out;
}

TransactOptions TradeFloor::ForDeals() const {
  return {.limit = mix_.hold_limit, .deadline = kDealDeadline};
}

Ended TradeFloor::Judge(const std::string& what, const kj::Exception& exception) {
  const std::string words = Words(exception);
  if (absl::StrContains(words, "told to fail")) return Ended::kUndone;
  if (IsUnexplained(exception)) Problem("exactly once", absl::StrCat(what, " failed: ", words));
  return Ended::kUnknown;
}

}  // namespace troupe::sim
