// Sorts a file of records with MapReduce. A record has 100 bytes, and its first 10 are its key.
//
//   head -c 1000000000 /dev/urandom > input
//   troupe run -n 1 ./troupe-sort input output
#include <filesystem>
#include <fstream>
#include <future>
#include <stdexcept>

#include "troupe/compute/map_reduce.h"
#include "troupe/compute/program.h"
#include "troupe/compute/shared_dirs.h"

struct SortRecords final : troupe::GroupingJob<std::string, std::string> {
  void Map(std::string_view records, Out& out) const override {
    for (size_t at = 0; at < records.size(); at += 100) {
      out.Add(records.substr(at, 10), records.substr(at + 10, 90));
    }
  }
};

void Sort(troupe::Rank& me) {
  if (me.index() > 0) return;
  if (me.arguments().size() != 2) throw std::runtime_error("the arguments are INPUT OUTPUT");
  const std::string input = me.arguments()[0], output = troupe::SharedPath(me.arguments()[1]);

  troupe::MapReduce<SortRecords> job(me.client(), me.team());
  const troupe::MapReduceResult sorted = me.Wait(
      job.Run({.function = "sort-records", .files = {input}, .record_bytes = 100, .sorted = true}));

  // A rank on a node that was cut off may still write, so each run needs a file of its own.
  const std::string draft = output + ".run" + std::to_string(me.restarts());
  for (int run = 0; run < me.restarts(); ++run) {
    std::filesystem::remove(output + ".run" + std::to_string(run));
  }
  std::ofstream file(draft, std::ios::binary);
  std::string records, full;  // One thread collects records while another writes.
  std::future<void> writing;  // Its end waits for the write.
  me.Wait(job.ForEach(sorted, [&](std::string_view key, std::string_view rest) {
    if (records.append(key).append(rest).size() < 4'000'000) return;
    writing = {};
    full.swap(records);
    records.clear();
    writing = std::async(std::launch::async, [&] { file << full; });
  }));
  writing = {};
  if (!(file << records).flush()) throw std::runtime_error("cannot write " + draft);
  std::filesystem::rename(draft, output);

  me.SetResult(std::to_string(sorted.pairs) + " records sorted; " +
               std::to_string(sorted.maps_rerun) + " map tasks ran again");
  me.Wait(job.Erase());
}

int main(int argc, char** argv) {
  return troupe::Program()
      .Team("sort", Sort)
      .MapReduce<SortRecords>("sort-records")
      .Run(argc, argv);
}
