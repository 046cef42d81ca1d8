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

// How many records the map keeps. Forgiven and unproven ones go first, then the oldest.
inline constexpr size_t kBugsMax = 256;
// How many of them may be crashes that are not proven against any code. A crash loop must not push
// out the records that keep actors suspended.
inline constexpr size_t kUnprovenCrashesMax = 32;
// Only so many of the newest crashes keep their suspects, which take about 1 kB for each.
inline constexpr size_t kCrashesWithSuspectsMax = 4;
// For so long, a crash counts against the code that it names, and `troupe status` reports it.
inline constexpr absl::Duration kCrashIsRecentFor = absl::Hours(1);

struct Bug {
  // ---- The process that was hit
  std::string node;
  Boot boot = 0;
  uint32_t number = 0;       // 0 for its crash. Its blocked workers count from 1.
  uint64_t build = 0;        // Of its program (runtime/program_build.h).
  std::string cause;         // Of a crash, such as "SIGFPE".
  int64_t unix_seconds = 0;  // Of a crash, by the cluster's time.

  // ---- The code that ran. See UserCode.
  CrashBlame blame = CrashBlame::kCertain;
  uint64_t type = 0;
  std::string key;
  std::string place;
  uint64_t call = 0;
  Caller caller = Caller::kNone;
  std::vector<uint32_t> suspects = {};  // Fingerprints of the last runs, unless is_proven().

  // ---- Set by Apply()
  uint64_t version = 0;   // The first map with this record.
  bool repaired = false;  // Since then, the cluster has once had all its replicas and voters.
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

// Convicts the code that `crash` names, if it was on trial and a recent crash has named it before.
// One crash is not enough, because it may have come from other damage by chance.
void ConvictIfNamedBefore(Bug& crash, std::span<const Bug> earlier);

}  // namespace troupe
