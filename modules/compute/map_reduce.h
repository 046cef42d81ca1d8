// Preview: the module compute may change its API in a later release.
//
// MapReduce: counts, groups or sorts large data on all nodes, and survives the death of a node.
//
//   troupe::MapReduce<WordCount> job(me.client(), "count-words");
//   const troupe::MapReduceResult counts = me.Wait(job.Run({.files = {"/mnt/books"}}));
//   me.Wait(job.ForEach(counts, [](std::string_view word, uint64_t times) { ... }));
//
// The class of the job (map_reduce_job.h) must be registered with Program::MapReduce(). Map tasks
// turn splits of the input into pairs, and leave them on their own nodes. Each reduce task then
// fetches one part of the keys from all map tasks. If a node dies, only the tasks that ran there
// run again. See modules/compute/docs/map-reduce.md.
//
// A MapReduce object is only a handle. The state of the job is in a bag (bag.h). If the caller of
// Run() dies, call Run() again with the same name and options: the job continues.
//
// Threads: use a MapReduce object only on the event loop of its client. The client must outlive
// the object's tasks.
//
// Source: Dean & Ghemawat, "MapReduce: simplified data processing on large clusters", 2004.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "troupe/compute/blob.h"
#include "troupe/compute/map_reduce_job.h"
#include "troupe/runtime/task.h"

namespace troupe {

class Client;

inline constexpr uint32_t kPartsMax = 4096;

struct MapReduceProgress {
  enum class Phase : uint8_t { kMap, kReduce } phase;
  uint32_t done;  // The tasks of this phase that have their output. Falls if outputs are lost.
  uint32_t tasks;
};

struct MapReduceOptions {
  // The name under which the class is registered. If empty, the name of the job.
  std::string function = "";
  // The input: first the files, then the blobs. All nodes must see each file under the same path,
  // below a directory of their setting shared-dirs. A directory stands for all files below it,
  // sorted by path, except hidden, marker and checksum files. gzip is unpacked.
  std::vector<std::string> files = {};
  std::vector<Blob> blobs = {};
  // The size of each record of the input, at most 16 MiB. If 0, the input consists of lines.
  uint32_t record_bytes = 0;
  // If true, all keys of a part come before all keys of the next part, so the whole output is
  // sorted. A sample of the input gives the bounds. If false, a hash of the key chooses the part.
  bool sorted = false;
  // The number of reduce tasks, at most kPartsMax. If 0, the size of the input decides.
  uint32_t parts = 0;
  // The bytes of input for each map task. If 0, the size of the input decides: 32 MiB at most.
  uint64_t split_bytes = 0;
  std::string argument = "";  // For the constructor of the job's class. At most 60 KiB.
  // The memory that each running task uses for input and pairs, however many there are: 64 KiB to
  // 2 GiB. A line may take half of it, and a pair an eighth.
  uint64_t task_bytes_max = 128 << 20;
  absl::Duration task_time_limit = absl::InfiniteDuration();  // See BagOptions::time_limit.
  // The nodes erase each blob of the job, also of its output, if nobody has read it for this long.
  absl::Duration keep_unread = absl::Hours(24);
  // Called when tasks have ended. May differ when Run() is called again.
  std::function<void(const MapReduceProgress&)> on_progress = nullptr;
};

struct MapReduceResult {
  std::vector<std::vector<Blob>> parts;  // The output of each reduce task, in order, on two nodes.
  uint64_t pairs = 0;                    // In all parts.
  uint64_t input_bytes = 0;
  uint64_t shuffled_bytes = 0;  // The size of the outputs of all map tasks.
  uint32_t maps = 0;            // The number of map tasks.
  uint32_t maps_rerun = 0;      // How often a map task ran again because its output was lost.
};

namespace internal {
Task<MapReduceResult> RunMapReduce(Client& client, std::string name, JobShape shape,
                                   MapReduceOptions options);
Task<void> EraseMapReduce(Client& client, std::string name);
Task<void> ReadParts(Client& client, std::vector<std::vector<Blob>> parts,
                     std::function<void(SharedBytes)> use);
}  // namespace internal

template <typename Job>
class MapReduce {
 public:
  using Output = typename Job::Output;  // Pairs<Key, Value>, with the types of the job's output.

  MapReduce(Client& client, std::string name) : client_(&client), name_(std::move(name)) {}

  // Runs or continues the job, and resolves when all parts exist. If the job has finished before,
  // returns that result again. Rejects with FAILED if the options are wrong, or if a job of this
  // name exists with other options. Rejects with FAILED, and erases the job, if a task throws three
  // times or crashes twice. Rejects with OVERLOADED or DISCONNECTED if the cluster does not answer
  // for a minute.
  Task<MapReduceResult> Run(MapReduceOptions options) const {
    return internal::RunMapReduce(*client_, name_, Job::kShape, std::move(options));
  }

  // Calls `use(key, value)` for each pair of the output, part after part. A std::string_view is
  // valid only during the call.
  template <typename Use>
  Task<void> ForEach(const MapReduceResult& result, Use use) const {
    return internal::ReadParts(*client_, result.parts, [use](SharedBytes part) mutable {
      for (const auto& [key, value] : Output(std::move(part))) use(key, value);
    });
  }

  // Returns the pairs of one blob of MapReduceResult::parts.
  Task<Output> Read(Blob blob) const { return Read(*client_, blob); }

  // Stops the job, erases its output, and frees its name. Does nothing if there is no such job.
  Task<void> Erase() const { return internal::EraseMapReduce(*client_, name_); }

 private:
  static Task<Output> Read(Client& client, Blob blob) {
    Output pairs;
    auto reading = internal::ReadParts(client, {std::vector(1, blob)},
                                       [&pairs](SharedBytes bytes) { pairs = Output(bytes); });
    co_await reading;
    co_return pairs;
  }

  Client* client_;
  std::string name_;
};

}  // namespace troupe
