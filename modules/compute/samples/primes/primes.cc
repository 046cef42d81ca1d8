// troupe-primes: `troupe run -n 1 troupe-primes` counts the primes below 10^9 with a bag of tasks.
// There are 50,847,534 (OEIS A006880).
#include <algorithm>
#include <numeric>
#include <vector>

#include "troupe/compute/bag.h"
#include "troupe/compute/program.h"

namespace {

struct Range {
  uint64_t from;
  uint64_t until;
};

// The sieve of Eratosthenes, for one range.
uint64_t CountPrimes(Range range) {
  std::vector<char> prime(range.until - range.from, true);
  for (uint64_t n = range.from; n < 2; ++n) prime[n - range.from] = false;
  for (uint64_t d = 2; d * d < range.until; d += d == 2 ? 1 : 2) {
    if (d > 7 && (d % 3 == 0 || d % 5 == 0 || d % 7 == 0)) continue;
    const uint64_t first = std::max(d * d, (range.from + d - 1) / d * d);
    for (uint64_t n = first; n < range.until; n += d) prime[n - range.from] = false;
  }
  return std::ranges::count(prime, true);
}

void Drive(troupe::Rank& me) {
  std::vector<Range> ranges;
  for (uint64_t from = 0; from < 1'000'000'000; from += 500'000) {
    ranges.push_back({from, from + 500'000});
  }
  troupe::Bag bag(me.client(), "primes");
  me.Wait(bag.Open({.function = "count"}));
  const std::vector<uint64_t> counts = me.Wait(bag.Map<uint64_t>(ranges));
  me.SetResult(std::to_string(std::reduce(counts.begin(), counts.end())) + " primes");
}

}  // namespace

int main(int argc, char** argv) {
  return troupe::Program().Team("primes", Drive).Tasks("count", CountPrimes).Run(argc, argv);
}
