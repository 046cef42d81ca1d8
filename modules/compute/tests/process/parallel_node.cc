// The node program of parallel_test.cc. Its ranks and tasks use every feature that passes data
// between threads: checkpoints, blobs and a client.
#include <string>
#include <vector>

#include "troupe/compute/bag.h"
#include "troupe/compute/program.h"

namespace {

// Returns the size of the blob, after reading all of it.
uint64_t Measure(troupe::TaskContext& task, troupe::Blob blob) {
  return task.Wait(task.blobs().Get(blob)).size();
}

// In each step, each rank stores a blob, and a task measures it. The result is the sum of the
// rank's sizes.
void MeasureBlobs(troupe::Rank& me) {
  constexpr uint64_t kSteps = 40;
  const troupe::Bag bag(me.client(), "measure");
  me.Wait(bag.Open());
  std::vector<uint64_t> sums(20000);
  for (uint64_t step = me.Restore(sums).value_or(0); step < kSteps; ++step) {
    const std::vector blobs = {me.Wait(me.blobs().Put(std::string(1000 * (step + 1), 'x')))};
    const auto size = me.Wait(bag.Map<uint64_t>(blobs, step * me.size() + me.index()));
    for (uint64_t& sum : sums) sum += size[0];
    me.Save(step + 1, sums);
    me.Sleep(absl::Milliseconds(20));
  }
  me.SetResult(std::to_string(sums.back()));
}

}  // namespace

int main(int argc, char** argv) {
  return troupe::Program().Team("measure", MeasureBlobs).Tasks("measure", Measure).Run(argc, argv);
}
