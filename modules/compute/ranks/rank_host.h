// RankHost: all that a rank needs from outside: pipes to the other ranks, time, and its node.
//
// A rank that is a process has a ProcessHost, and one that is a thread, as in the simulator, has a
// ThreadHost. The folder ranks/ uses neither KJ nor libuv, because MPI programs link it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "troupe/compute/rank_data.h"

namespace troupe {

using MutableBytes = std::span<std::byte>;
using ConstBytes = std::span<const std::byte>;

// Copies from the front of `from` as much as fits, drops it there, and returns its size.
inline size_t TakeBytes(ConstBytes& from, MutableBytes into) {
  const size_t count = std::min(from.size(), into.size());
  std::copy_n(from.data(), count, into.data());
  from = from.subspan(count);
  return count;
}

// A stream of bytes to and from another rank. Never blocks. A broken pipe just moves no bytes: its
// host tells the node, which ends the rank.
class Pipe {
 public:
  virtual ~Pipe() = default;
  // Writes `head`, of at most 64 bytes, and then `body`, as far as there is room, and returns the
  // number of bytes. The next call must go on with the rest.
  virtual size_t Write(ConstBytes head, ConstBytes body) = 0;
  virtual size_t Read(MutableBytes into) = 0;
  virtual bool is_open() { return true; }  // False until the other rank has proved who it is.
  // Copies from the other rank's memory. Returns false if that is not possible.
  virtual bool Copy(uint64_t /*address*/, MutableBytes /*into*/) { return false; }

  size_t eager_bytes_max = 64 << 10;  // A larger message waits for its receive.
};

inline constexpr char kStalledPipe[] = "it no longer delivers bytes";

// What a rank tells its node, each with a text.
enum class RankReport : uint32_t {
  kFinished,         // The text is the result.
  kWarning,          // For the log.
  kBroken,           // A pipe has broken.
  kInterrupted,      // An error that may be temporary. The team starts again.
  kFailed,           // An error that ends the team.
  kUsesCheckpoints,  // The program has asked for its saved step, so it expects restarts.
};

// The place of a rank in one epoch.
struct RankPlace {
  std::string NameOf(int one) const { return absl::StrCat("rank ", one, " on node ", nodes[one]); }
  std::string Broken(int other, const std::string& why) const {
    return absl::StrCat("its connection to ", NameOf(other), " has failed: ", why);
  }

  int rank = 0;
  int restarts = 0;
  std::vector<std::string> nodes = {"here"};  // For each rank, the name of its node.
  std::vector<int> machines = {0};            // For each rank, the first rank on its machine.
  std::optional<uint64_t> restored_step = {};
  absl::Duration wait_limit = absl::InfiniteDuration();
};

class RankHost : public RankPlace {
 public:
  virtual ~RankHost() = default;

  virtual Pipe& PipeTo(int rank) = 0;  // The first call for a rank begins to connect.
  // Begins a round of reads and writes. Returns the ranks to which there is a pipe, the newest
  // last.
  virtual const std::vector<int>& Look() = 0;
  // Lets time pass after `rounds` rounds in a row in which nothing has moved: first by spinning,
  // later by sleeping until a pipe or the node has news, for at most 50 ms. Returns false while
  // the wait is so short that each nanosecond counts.
  virtual bool Idle(uint64_t rounds) = 0;
  virtual void Yield() = 0;  // Lets others run for a moment.
  virtual absl::Time Now() = 0;

  virtual void Report(RankReport report, const std::string& text) = 0;
  // Joins the pieces (pieces.h), and lets the node store them as this rank's part of a step.
  virtual void StorePart(uint64_t step, uint64_t balance, std::span<const ConstBytes> pieces) = 0;
  // Waits for this rank's part of `restored_step`, and passes it to `use`.
  virtual void LoadPart(const std::function<void(ConstBytes)>& use) = 0;
  virtual std::optional<uint64_t> SavedStep() = 0;  // The newest step that all ranks have saved.
};

}  // namespace troupe
