// A program's own metrics: their text, their limits, and their way to /metrics.
#include "troupe/metrics/metrics.h"

#include <gmock/gmock.h>

#include <cmath>
#include <thread>

#include "counter.troupe.h"
#include "lab/node_output.h"
#include "troupe/actors/client.h"
#include "troupe/actors/embedded_node.h"
#include "troupe/http/http.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

TEST(Metrics, AreWrittenAsPrometheusReadsThem) {
  Metrics all;
  all.AddCounter("a_total", "One\nand \\.", {"x", "y"}).With({"ü", "\"\n"}).Add(2.5);
  const auto gauge = all.AddGauge("b", "B.");
  gauge.Set(3);
  gauge.Add(-4);
  const auto histogram = all.AddHistogram("c", "C.", {0.5, 2});
  for (const double value : {0.5, 1.0, 7.0}) histogram.Observe(value);
  EXPECT_THAT(all.Text(), ::testing::StartsWith(R"(# HELP a_total One\nand \\.
# TYPE a_total counter
a_total{x="ü",y="\"\n"} 2.5
# HELP b B.
# TYPE b gauge
b -1
# HELP c C.
# TYPE c histogram
c_bucket{le="0.5"} 1
c_bucket{le="2"} 2
c_bucket{le="+Inf"} 3
c_sum 8.5
c_count 3
)"));
}

TEST(Metrics, CountLabelValuesBeyondTheLimitsAsOther) {
  Metrics all;
  const auto counter = all.AddCounter("a_total", "A.", {"x"});
  for (const char* no_utf8 : {"\xff", "\xc0\x80", "\xed\xa0\x80"}) counter.With({no_utf8}).Add();
  counter.With({std::string(Metrics::kLabelBytesMax + 1, 'x')}).Add();
  for (size_t i = 0; i < Metrics::kSeriesMax; ++i) counter.With({std::to_string(i)}).Add();
  counter.With({"0"}).Add();
  EXPECT_THAT(all.Text(), HasSubstr("a_total{x=\"0\"} 2\n"));
  EXPECT_THAT(all.Text(), HasSubstr("a_total{x=\"_other\"} 5\n"));
  EXPECT_THAT(all.Text(), HasSubstr("troupe_metric_overflows_total{metric=\"a_total\"} 5\n"));
}

TEST(Metrics, RefuseWhatWouldSpoilThePage) {
  Metrics all;
  const auto refused = [](const std::string& why, const std::function<void()>& use) {
    EXPECT_THAT(use, ::testing::ThrowsMessage<std::invalid_argument>(HasSubstr(why)));
  };
  refused("wrong use of the metric \"a-b\": expected a name of",
          [&] { all.AddGauge("a-b", "A."); });
  refused("begin with troupe_", [&] { all.AddGauge("troupe_actors", "A."); });
  refused("end with _sum", [&] { all.AddGauge("a_sum", "A."); });
  refused("the ending _total", [&] { all.AddCounter("a", "A."); });
  refused("a help text", [&] { all.AddGauge("a", ""); });
  for (const char* label : {"x", "le", "__name__", ""})
    refused("different labels", [&] { all.AddGauge("a", "A.", {"x", label}); });
  refused("rising order", [&] { all.AddHistogram("a", "A.", {1, 1}); });
  refused("2 label values, got 1", [&] { all.AddGauge("a", "A.", {"x", "y"}).With({"1"}); });
  refused("a new name", [&] { all.AddGauge("a", "A."); });
  const auto counter = all.AddCounter("b_total", "B.");
  refused("at least 0, got -1", [&] { counter.Add(-1); });
  const auto histogram = all.AddHistogram("c", "C.", {1});
  refused("a finite value", [&] { histogram.Observe(NAN); });
}

TEST(Metrics, LoseNothingOfManyThreads) {
  Metrics all;
  const auto histogram = all.AddHistogram("a", "A.", {1}, {"x"});
  {
    std::vector<std::jthread> threads;
    for (int t = 0; t < 8; ++t) {
      threads.emplace_back([&] {
        for (int i = 0; i < 50'000; ++i) histogram.With({std::to_string(i % 2)}).Observe(2);
      });
      all.Text();
    }
  }
  EXPECT_THAT(all.Text(), HasSubstr("a_sum{x=\"1\"} 400000\na_count{x=\"1\"} 200000\n"));
}

troupe::Metrics metrics;
const auto orders = metrics.AddCounter("shop_orders_total", "Orders taken.", {"country"});
const auto waits = metrics.AddHistogram("shop_wait_seconds", "Time to pay.", {0.1, 1, 10});

class ShopActor final : public Counter::Actor {
  Task<uint64_t> Add(uint64_t) override {
    orders.With({"de"}).Add();
    co_return 0;
  }
  Task<uint64_t> Value() const override { co_return 0; }
};

TEST(Metrics, OfActorsAndOtherThreadsAreServedByTheNode) {
  EmbeddedNode node(Main({"--listen", "127.0.0.1:0", "--shards", "8", "--log-level", "error"})
                        .With<Http>()
                        .With<Metrics>(metrics)
                        .Host<ShopActor>());
  Client client({node.address()});
  client.Get<Counter>("a").Add().Wait();
  waits.Observe(3);
  metrics.AddGauge("shop_late", "Added while the node runs.").Set(-NAN);
  const std::string get = "curl -s --noproxy '*' " + node.address() + "/metrics";
  const std::string page = OutputOf(get);
  for (const char* line : {"shop_orders_total{country=\"de\"} 1\n", "shop_wait_seconds_sum 3\n",
                           "shop_late NaN\n", "troupe_cluster_nodes{state=\"up\"} 1\n"})
    EXPECT_THAT(page, HasSubstr(line));
  if (OutputOf("command -v promtool").ends_with("code 0\n")) {
    EXPECT_EQ(OutputOf(get + " | promtool check metrics"), "code 0\n");
  }
}

}  // namespace
}  // namespace troupe
