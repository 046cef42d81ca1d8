// CrashNote: the message that a crashing process leaves for the other nodes and for its own next
// start. It says whose code has crashed the process, or else which code has run last
// (docs/protocol.md P8.2 and P8.5).
//
// A signal handler completes and sends the note, so the note has a fixed size and is its own
// encoding. It fits into one datagram. A handler may call all functions except Parse(), key() and
// suspects().
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/time/time.h"
#include "troupe/runtime/ids.h"
#include "troupe/runtime/user_code.h"

namespace troupe {

// What is known about the part that an actor's code has had in a crash.
enum class CrashBlame : uint8_t {
  kCertain,     // The fault was in this code.
  kNobody,      // No code is named.
  kWasRunning,  // The allocator found the heap damaged when this code used it.
  kWasOnTrial,  // This code was a suspect of an earlier crash, and had just run again.
  // Like kWasOnTrial, but an earlier crash has also named this code. Only the cluster map has this
  // value.
  kConvicted,
};

// What a crashing process knows about its crash.
struct CrashFacts {
  // Returns the facts of a crash that earlier code may have caused, for example by damaging the
  // heap. `running` is the code of the thread that has crashed, and may be empty. That thread's
  // loop comes first in `loops`. Entries may be null.
  static CrashFacts OfUnknownCode(std::string_view cause, const UserCode& running,
                                  std::span<const RecentRuns* const> loops);

  std::string_view cause;  // Such as "SIGFPE".
  CrashBlame blame = CrashBlame::kNobody;
  UserCode code = {};  // Empty with kNobody.
  // The recent runs of these loops are the suspects.
  std::span<const RecentRuns* const> loops = {};
};

struct CrashNote {
  static constexpr size_t kPlaceBytesMax = 159;  // Longer names of methods are cut.
  static constexpr size_t kKeyBytesMax = 1024;
  static constexpr size_t kTailBytes = 1128;
  static constexpr size_t kSuspectsMax = kTailBytes / sizeof(uint32_t);
  // How often the note is sent. A datagram may be lost, and its sender cannot wait to learn that.
  static constexpr int kCopies = 3;

  // Returns nullopt if the bytes are no note.
  static std::optional<CrashNote> Parse(std::span<const std::byte> bytes);
  void Complete(const CrashFacts& facts, absl::Time wall_now);
  std::span<const std::byte> bytes() const;

  std::string key() const { return {tail, key_bytes}; }
  std::vector<uint32_t> suspects() const;  // Fingerprints of runs (RecentRuns).

  char mark[8] = {'T', 'R', 'C', 'R', 'A', 'S', 'H', '2'};

  // ---- Known beforehand
  Id128 cluster;
  Id128 secret;  // Proves that the process itself has written the note.
  Boot boot = 0;
  uint64_t build = 0;

  // ---- Set by Complete(). See UserCode.
  int64_t unix_seconds = 0;
  uint64_t type = 0;
  uint64_t call = 0;
  uint16_t key_bytes = 0;
  uint16_t suspect_count = 0;
  Caller caller = Caller::kNone;
  CrashBlame blame = CrashBlame::kNobody;
  char cause[26] = {};
  char place[kPlaceBytesMax + 1] = {};
  char tail[kTailBytes] = {};  // The actor's key, and then as many suspects as fit.
};

}  // namespace troupe
