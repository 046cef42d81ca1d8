// Bug: the record in the cluster map that an actor's code has crashed a node, or blocked a worker.
//
// Plain data. The map only keeps the records. Quarantine (actors/activation/quarantine.h) draws the
// consequences. Rules: docs/protocol.md P8.
#pragma once

#include <cstdint>
#include <string>

#include "troupe/runtime/ids.h"
#include "troupe/runtime/user_code.h"

namespace troupe {

// How many records the map keeps. Forgiven ones go first, then the oldest.
inline constexpr size_t kBugsMax = 256;

struct Bug {
  // ---- The process that was hit
  std::string node;
  Boot boot = 0;
  uint32_t number = 0;  // 0 for its crash. Its blocked workers count from 1.
  uint64_t build = 0;   // Of its program (runtime/program_build.h).
  std::string cause;    // Of a crash, such as "SIGFPE".

  // ---- The code that ran. See UserCode.
  uint64_t type = 0;
  std::string key;
  std::string place;
  uint64_t call = 0;
  Caller caller = Caller::kNone;

  // ---- Set by Apply()
  uint64_t version = 0;   // The first map with this record.
  bool repaired = false;  // Since then, the cluster has once had all its copies and voters.
  bool forgiven = false;  // An operator has resumed the actor, or the blocking code has ended.

  bool is_crash() const { return number == 0; }

  friend bool operator==(const Bug&, const Bug&) = default;
};

}  // namespace troupe
