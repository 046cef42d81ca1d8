// Preview: the module compute may change its API in a later release.
//
// Bag: tasks that the nodes and volunteers of a cluster run. Each task gets exactly one result.
//
//   troupe::Bag bag(client, "primes");
//   co_await bag.Open(options);
//   std::vector<uint64_t> counts = co_await bag.Map<uint64_t>(ranges);
//
// A Bag is only a handle. The bag itself is an actor, so it survives the death of any node and of
// this client. Every function may be retried without harm. So a program that drives a bag needs
// no code for recovery: after a death, it simply runs again from its start. The function of the
// tasks must be registered with Program::Tasks() (program.h). See modules/compute/docs/bags.md.
//
// Errors: all functions but Open() and Erase() reject with FAILED if the bag is not open.
//
// Threads: use a Bag only on the event loop of its client. The client must outlive the bag's tasks.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "troupe/compute/blob.h"
#include "troupe/compute/task_function.h"
#include "troupe/runtime/task.h"

namespace troupe {

class Client;

// The limit for each input, each result, and BagOptions::common. They are all part of the bag's
// replicated state. Put larger data into blobs (blobs.h), and pass the Blob.
inline constexpr size_t kTaskBytesMax = 64 << 10;

struct BagOptions {
  // The name of the function. If empty, the name of the bag.
  std::string function = "";
  std::string common = "";  // Bytes that all tasks get: TaskContext::common().

  // Who runs the tasks. Volunteers are clients, which come and go (volunteer.h).
  enum class Workers : uint8_t { kNodes, kVolunteers, kAll } workers = Workers::kNodes;
  // A result counts once this many different workers have returned the same bytes: 1 to 7.
  int votes = 1;
  // A task fails once its function has thrown this often (1 to 100), and at least `votes` times.
  // Each try goes to a worker that has not tried the task, as long as there is one.
  int tries = 1;
  // If true, an idle worker starts a duplicate run of a task that takes much longer than the
  // others.
  bool second_copies = true;
  // A volunteer loses its tasks if the bag hears nothing from it for this long: 1 s to 1 hour.
  absl::Duration volunteer_silence = absl::Seconds(30);
  // A run of a task that takes longer is stopped, and counts as one that has thrown. The time
  // includes the start of a child process, but not the wait for a free worker.
  absl::Duration time_limit = absl::InfiniteDuration();

  friend bool operator==(const BagOptions&, const BagOptions&) = default;
};

// How a task has ended. This never changes afterwards.
struct TaskEnd {
  uint64_t number = 0;
  bool failed = false;
  std::string result;  // Empty if the task has failed. FromBytes() converts it.
  std::string error;   // If the task has failed: its last error.
  int tries = 0;       // If the task has failed: the number of its recorded runs. 0 if cancelled.
  // The workers that have returned the result. If the task has failed: all workers that tried it.
  std::vector<std::string> workers;
};

// Returns a text like `task 7 failed after 2 tries on a, b: the child process got SIGSEGV`.
std::string Describe(const TaskEnd& end);

struct BagStatus {
  uint64_t tasks = 0;  // The tasks that were added, whether ended or not.
  uint64_t done = 0;   // The tasks that have a result.
  uint64_t failed = 0;
  uint64_t running = 0;  // The tasks that a worker has now.
  uint64_t workers = 0;  // The nodes and volunteers that the bag knows now.
  // The volunteers that get no more tasks, because other workers have outvoted them. Sorted.
  std::vector<std::string> set_aside;
};

// When the input of a task that is added again counts as the one that the task has.
enum class SameInput : uint8_t {
  kAny = 0,    // Always. For inputs that differ after a restart, such as structs with a new Blob.
  kBytes = 1,  // If it has the same bytes.
  kBlob = 2,   // If it is a Blob with the same contents.
};

class Bag {
 public:
  Bag(Client& client, std::string name) : client_(&client), name_(std::move(name)) {}  // No I/O.

  // Creates the bag. Does nothing if it exists with equal options. Rejects with FAILED if it exists
  // with other options, or if the options are wrong.
  Task<void> Open(BagOptions options = BagOptions()) const;

  // Adds one task for each input, with the numbers `first`, `first` + 1, and so on. Numbers may
  // have gaps. If a number exists already, its task stays as it is. Rejects with FAILED if that
  // task has another input, because its result would be mistaken for that of the new one.
  Task<void> Add(uint64_t first, std::vector<std::string> inputs,
                 SameInput same = SameInput::kBytes) const;
  template <PlainData In>
  Task<void> Add(uint64_t first, const std::vector<In>& inputs,
                 SameInput same = std::is_same_v<In, Blob> ? SameInput::kBlob
                                                           : SameInput::kBytes) const {
    std::vector<std::string> bytes;
    bytes.reserve(inputs.size());
    for (const In& input : inputs) bytes.push_back(BytesOfInput(input));
    return Add(first, std::move(bytes), same);
  }

  // The bag keeps a list of its ended tasks, in the order in which they have ended. Next() returns
  // some entries of this list, from the index `cursor` on. Begin with 0, and then add the size of
  // each answer. If there is no such entry yet, Next() waits for it, however long that takes.
  // Returns nothing if all tasks have ended and the cursor is at the end of the list.
  Task<std::vector<TaskEnd>> Next(uint64_t cursor) const;

  // Waits until the `count` tasks from the number `first` on have ended, and returns their results
  // in the order of their numbers. Rejects with FAILED if one of them fails or does not exist.
  Task<std::vector<std::string>> Results(uint64_t first, uint64_t count) const;

  // Adds the inputs as the tasks from `first` on, and returns their results in the same order.
  template <PlainData Result, PlainData In>
  Task<std::vector<Result>> Map(const std::vector<In>& inputs, uint64_t first = 0) const {
    return Collect<Result>(*this, Add(first, inputs), first, inputs.size());
  }

  // Returns the tasks that have failed so far, sorted by number. Does not wait for other tasks.
  Task<std::vector<TaskEnd>> Failed() const;
  Task<BagStatus> Status() const;

  // Stops the `count` tasks from the number `first` on, whether they run or wait. They fail with
  // the error "cancelled". Skips the tasks that have ended or do not exist.
  Task<void> Cancel(uint64_t first, uint64_t count = 1) const;
  // Stops the tasks, and deletes the bag with all results. Does nothing if the bag does not exist.
  Task<void> Erase() const;

  const std::string& name() const { return name_; }

 private:
  // The padding of a struct has arbitrary bytes, which would make equal inputs differ.
  template <typename In>
  static std::string BytesOfInput(const In& input) {
    std::string bytes = ToBytes(input);
#if __has_builtin(__builtin_clear_padding)
    using Element = std::remove_const_t<ElementOf<const In>>;
    if constexpr (std::is_class_v<Element> && !std::has_unique_object_representations_v<Element>) {
      for (size_t at = 0; at < bytes.size(); at += sizeof(Element)) {
        alignas(Element) char element[sizeof(Element)];
        bytes.copy(element, sizeof element, at);
        __builtin_clear_padding(reinterpret_cast<Element*>(element));
        bytes.replace(at, sizeof element, element, sizeof element);
      }
    }
#endif
    return bytes;
  }

  template <typename Result>
  static Task<std::vector<Result>> Collect(Bag bag, Task<void> adding, uint64_t first,
                                           uint64_t count) {
    co_await adding;
    auto waiting = bag.Results(first, count);
    const std::vector<std::string> all = co_await waiting;
    std::vector<Result> results;
    results.reserve(all.size());
    for (const std::string& bytes : all) results.push_back(FromBytes<Result>(bytes));
    co_return results;
  }

  Client* client_;
  std::string name_;
};

}  // namespace troupe
