// IS sorts 2^16 keys ten times, and changes two keys before each time. Each key falls into a
// bucket, and each rank gets a run of buckets, so that all ranks get about equally many keys.
#include <algorithm>
#include <array>
#include <numeric>

#include "../sample.h"
#include "nas.h"
#include "nas_random.h"

namespace troupe::samples {
namespace {

constexpr int kIsKeys = 1 << 16;
constexpr int kIsKeyEnd = 1 << 11;  // All keys are smaller.
constexpr int kIsBucketWidth = 8;
constexpr int kIsBuckets = kIsKeyEnd / kIsBucketWidth;
constexpr int kIsIterations = 10;

// An expected result of the sort. In iteration i, exactly `smaller + i * drift` keys must be
// smaller than the key at position `index` of the unsorted input.
struct KeyTest {
  int index, smaller, drift;
};
constexpr std::array<KeyTest, 5> kKeyTests = {
    {{48427, 0, 1}, {17148, 18, 1}, {23627, 346, 1}, {62548, 64917, -1}, {4431, 65463, -1}}};

std::vector<int> NewKeys(Block mine) {
  NasRandom random(4 * mine.first);
  std::vector<int> keys(mine.size());
  for (int& key : keys) {
    double sum = 0;
    for (int i = 0; i < 4; ++i) sum += random.Next();
    key = static_cast<int>(sum * kIsKeyEnd / 4);
  }
  return keys;
}

struct Bucket {
  int keys;  // Of all ranks.
  int rank;  // The rank that gets the keys.
};

std::vector<Bucket> PlanBuckets(Rank& me, const std::vector<int>& keys) {
  std::vector<int> sizes(kIsBuckets);
  for (int key : keys) ++sizes[key / kIsBucketWidth];
  me.AllReduce(sizes, kSum);
  std::vector<Bucket> buckets;
  int before = 0;
  for (int size : sizes) {
    buckets.push_back({size, std::min(before * me.size() / kIsKeys, me.size() - 1)});
    before += size;
  }
  return buckets;
}

// Returns this rank's part of the sorted keys.
std::vector<int> SortKeys(Rank& me, std::vector<int> keys, const std::vector<Bucket>& buckets) {
  std::ranges::sort(keys);
  std::vector<size_t> send_counts(me.size()), receive_counts(me.size());
  for (int key : keys) ++send_counts[buckets[key / kIsBucketWidth].rank];
  me.AllToAll(send_counts, receive_counts);
  std::vector<int> sorted(std::reduce(receive_counts.begin(), receive_counts.end()));
  me.AllToAll(keys, sorted, send_counts, receive_counts);
  std::ranges::sort(sorted);
  return sorted;
}

// Checks the positions of the test keys in the sorted order. Each key is checked by the rank that
// holds it after the sort. Returns how many of this rank's checks have passed.
int TestKeys(Rank& me, int iteration, const std::vector<int>& keys,
             const std::vector<int>& sorted) {
  int before = sorted.size();
  me.Scan(before, kSum);
  before -= sorted.size();  // The keys of the lower ranks.

  const Block mine = Blocks(me, kIsKeys).mine();
  int passed = 0;
  for (const KeyTest& test : kKeyTests) {
    int key = mine.Has(test.index) ? keys[test.index - mine.first] : 0;
    me.AllReduce(key, kMax);
    const auto place = std::ranges::lower_bound(sorted, key);
    if (place == sorted.end() || *place != key) continue;
    passed += before + (place - sorted.begin()) == test.smaller + iteration * test.drift;
  }
  return passed;
}

// Checks the order of the keys across all ranks. Returns the number of keys that are not smaller
// than any key before them. If the sort is correct, that is all keys.
int CountKeysInOrder(Rank& me, const std::vector<int>& sorted) {
  int largest = sorted.empty() ? 0 : sorted.back(), previous = 0, in_order = 0;
  me.Scan(largest, kMax);
  me.Exchange(me.index() + 1, largest, me.index() - 1, previous);
  for (int key : sorted) {
    in_order += key >= previous;
    previous = std::max(previous, key);
  }
  me.AllReduce(in_order, kSum);
  return in_order;
}

Plot PlotOfBuckets(const std::vector<Bucket>& buckets) {
  Plot plot{"NAS IS: each colour shows the keys of one rank", {"key"}, {"keys in the bucket"}};
  plot.series.resize(buckets.back().rank + 1, {.style = Series::Style::kDots});
  for (int i = 0; i < kIsBuckets; ++i) {
    plot.series[buckets[i].rank].points.push_back(
        {1.0 * i * kIsBucketWidth, 1.0 * buckets[i].keys});
  }
  return plot;
}

}  // namespace

void NasIs(Rank& me) {
  Sample sample(me);
  const Block mine = Blocks(me, kIsKeys).mine();
  std::vector<int> keys = NewKeys(mine), sorted;
  std::vector<Bucket> buckets;
  int passed = 0;
  for (int i = me.Restore(keys, passed).value_or(1); i <= kIsIterations; ++i) {
    if (mine.Has(i)) keys[i - mine.first] = i;
    if (mine.Has(i + kIsIterations)) keys[i + kIsIterations - mine.first] = kIsKeyEnd - i;
    buckets = PlanBuckets(me, keys);
    sorted = SortKeys(me, keys, buckets);
    passed += TestKeys(me, i, keys, sorted);
    // Saves a checkpoint after each iteration but the last. So a restarted run always does at least
    // one iteration, which computes `buckets` and `sorted` again. They need not be saved.
    if (i < kIsIterations) me.Save(i + 1, keys, passed);
    sample.Pause();
  }
  me.Reduce(passed, kSum);

  sample.Draw(PlotOfBuckets(buckets));
  sample.Verify("tests passed", passed, kIsIterations * kKeyTests.size());
  sample.Verify("keys in order", CountKeysInOrder(me, sorted), kIsKeys);
}

}  // namespace troupe::samples
