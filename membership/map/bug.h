// Bug: the record in the cluster map that a node has crashed, or that an actor's code has blocked a
// worker.
//
// Plain data. The map only keeps the records. Quarantine and Suspects (actors/activation/) draw the
// consequences. Rules: docs/protocol.md P8.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/runtime/crash_note.h"
#include "troupe/runtime/ids.h"
#include "troupe/runtime/user_code.h"

namespace troupe {

// How many Bug records the cluster map keeps. To make room, Apply() drops a forgiven record, or
// else one whose blame is not proven (Bug::is_proven()), or else the oldest.
inline constexpr size_t kBugsMax = 256;
// How many records may be of crashes for which no code is proven guilty. A crash loop must not push
// out the records that keep actors suspended.
inline constexpr size_t kUnprovenCrashesMax = 32;
// How many of the newest crashes keep their lists of suspects. Each list takes about 1 kB.
inline constexpr size_t kCrashesWithSuspectsMax = 4;
// For this long, a crash counts against the code that it names, and `troupe status` reports it.
inline constexpr absl::Duration kCrashIsRecentFor = absl::Hours(1);

struct Bug {
  // ---- The process that was hit
  std::string node;
  Boot boot = 0;
  uint32_t number = 0;       // 0 for a crash. Blocked workers are numbered from 1.
  uint64_t build = 0;        // The build of its program (runtime/program_build.h).
  std::string cause;         // What caused a crash, such as "SIGFPE".
  int64_t unix_seconds = 0;  // When it crashed, by the cluster's time.

  // ---- The code that ran. See UserCode.
  CrashBlame blame = CrashBlame::kCertain;
  uint64_t type = 0;
  std::string key;
  std::string place;
  uint64_t call = 0;
  Caller caller = Caller::kNone;
  std::vector<uint32_t> suspects = {};  // Fingerprints of the last runs, unless is_proven().

  // ---- Set by Apply()
  uint64_t version = 0;   // The version of the first map with this record.
  bool repaired = false;  // The cluster has had all its replicas and voters again since.
  bool forgiven = false;  // An operator has resumed the actor, or the blocking code has ended.

  bool is_crash() const { return number == 0; }
  bool is_proven() const {
    return blame == CrashBlame::kCertain || blame == CrashBlame::kConvicted;
  }
  absl::Time crashed_at() const { return absl::FromUnixSeconds(unix_seconds); }
  bool IsRecentCrash(absl::Time wall_now) const {
    return is_crash() && wall_now - crashed_at() < kCrashIsRecentFor;
  }

  friend bool operator==(const Bug&, const Bug&) = default;
};

// Sets the blame of `crash` to kConvicted, if its code was being retried as a suspect (on trial)
// and a recent crash has named the same run. One crash is not enough, because other code may have
// damaged the memory earlier.
void ConvictIfNamedBefore(Bug& crash, std::span<const Bug> earlier);

}  // namespace troupe
