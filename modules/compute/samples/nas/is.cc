// IS sorts 2^16 keys ten times, and changes two keys before each time. Each key falls into a
// bucket, and each rank gets a run of buckets, so that all ranks get about equally many keys.
#include <algorithm>
#include <array>

#include "../world.h"
#include "nas_random.h"

constexpr int kKeys = 1 << 16;
constexpr int kKeyEnd = 1 << 11;  // All keys are smaller.
constexpr int kBucketWidth = 8;
constexpr int kBuckets = kKeyEnd / kBucketWidth;
constexpr int kIterations = 10;

// An expected result of the sort. In iteration i, exactly `smaller + i * drift` keys must be
// smaller than the key at position `index` of the unsorted input.
struct KeyTest {
  int index, smaller, drift;
};
constexpr std::array<KeyTest, 5> kKeyTests = {
    {{48427, 0, 1}, {17148, 18, 1}, {23627, 346, 1}, {62548, 64917, -1}, {4431, 65463, -1}}};

std::vector<int> NewKeys(Share mine) {
  NasRandom random(4 * mine.first);
  std::vector<int> keys(mine.size());
  for (int& key : keys) {
    double sum = 0;
    for (int i = 0; i < 4; ++i) sum += random.Next();
    key = static_cast<int>(sum * kKeyEnd / 4);
  }
  return keys;
}

struct Bucket {
  int keys;  // Of all ranks.
  int rank;  // The rank that gets the keys.
};

std::vector<Bucket> PlanBuckets(const std::vector<int>& keys) {
  std::vector<int> sizes(kBuckets);
  for (int key : keys) ++sizes[key / kBucketWidth];
  MPI_Allreduce(MPI_IN_PLACE, sizes.data(), kBuckets, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
  std::vector<Bucket> buckets;
  int before = 0;
  for (int size : sizes) {
    buckets.push_back({size, std::min(before * ranks / kKeys, ranks - 1)});
    before += size;
  }
  return buckets;
}

// Returns this rank's part of the sorted keys.
std::vector<int> SortKeys(std::vector<int> keys, const std::vector<Bucket>& buckets) {
  std::ranges::sort(keys);
  std::vector<int> send_counts(ranks), receive_counts(ranks);
  for (int key : keys) ++send_counts[buckets[key / kBucketWidth].rank];
  MPI_Alltoall(send_counts.data(), 1, MPI_INT, receive_counts.data(), 1, MPI_INT, MPI_COMM_WORLD);
  std::vector<int> sorted(std::reduce(receive_counts.begin(), receive_counts.end()));
  MPI_Alltoallv(keys.data(), send_counts.data(), Parts(send_counts).offsets.data(), MPI_INT,
                sorted.data(), receive_counts.data(), Parts(receive_counts).offsets.data(), MPI_INT,
                MPI_COMM_WORLD);
  std::ranges::sort(sorted);
  return sorted;
}

// Checks the positions of the test keys in the sorted order. Each key is checked by the rank that
// holds it after the sort. Returns how many of this rank's checks have passed.
int TestKeys(int iteration, const std::vector<int>& keys, const std::vector<int>& sorted) {
  int before = sorted.size();
  MPI_Scan(MPI_IN_PLACE, &before, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
  before -= sorted.size();  // The keys of the lower ranks.

  const Share mine = Share::Of(kKeys);
  int passed = 0;
  for (const KeyTest& test : kKeyTests) {
    int key = mine.Has(test.index) ? keys[test.index - mine.first] : 0;
    MPI_Allreduce(MPI_IN_PLACE, &key, 1, MPI_INT, MPI_MAX, MPI_COMM_WORLD);
    const auto place = std::ranges::lower_bound(sorted, key);
    if (place == sorted.end() || *place != key) continue;
    passed += before + (place - sorted.begin()) == test.smaller + iteration * test.drift;
  }
  return passed;
}

// Checks the order of the keys across all ranks. Returns the number of keys that are not smaller
// than any key before them. If the sort is correct, that is all keys.
int CountKeysInOrder(const std::vector<int>& sorted) {
  int largest = sorted.empty() ? 0 : sorted.back(), previous = 0, in_order = 0;
  MPI_Exscan(&largest, &previous, 1, MPI_INT, MPI_MAX, MPI_COMM_WORLD);
  if (my_rank == 0) previous = 0;  // MPI leaves it undefined.
  for (int key : sorted) {
    in_order += key >= previous;
    previous = std::max(previous, key);
  }
  MPI_Allreduce(MPI_IN_PLACE, &in_order, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
  return in_order;
}

Plot PlotOfBuckets(const std::vector<Bucket>& buckets) {
  Plot plot{"NAS IS: each colour shows the keys of one rank", {"key"}, {"keys in the bucket"}};
  plot.series.resize(buckets.back().rank + 1, {.style = Series::Style::kDots});
  for (int i = 0; i < kBuckets; ++i) {
    plot.series[buckets[i].rank].points.push_back({1.0 * i * kBucketWidth, 1.0 * buckets[i].keys});
  }
  return plot;
}

void NasIs(Sample& sample) {
  const Share mine = Share::Of(kKeys);
  std::vector<int> keys = NewKeys(mine), sorted;
  std::vector<Bucket> buckets;
  int passed = 0;
  for (int i = Restore(keys, std::span(&passed, 1)) + 1; i <= kIterations; ++i) {
    if (mine.Has(i)) keys[i - mine.first] = i;
    if (mine.Has(i + kIterations)) keys[i + kIterations - mine.first] = kKeyEnd - i;
    buckets = PlanBuckets(keys);
    sorted = SortKeys(keys, buckets);
    passed += TestKeys(i, keys, sorted);
    // Saves a checkpoint after each iteration but the last. So a restarted run always does at least
    // one iteration, which computes `buckets` and `sorted` again. They need not be saved.
    if (i < kIterations) Save(i);
    sample.Pause();
  }
  MPI_Allreduce(MPI_IN_PLACE, &passed, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);

  sample.Draw(PlotOfBuckets(buckets));
  sample.Verify("tests passed", passed, kIterations * kKeyTests.size());
  sample.Verify("keys in order", CountKeysInOrder(sorted), kKeys);
}

int main(int argc, char** argv) { return RunSample(argc, argv, NasIs); }
