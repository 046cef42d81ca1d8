// Suspects: finds the run that has damaged a node's memory, without failing the innocent ones
// (docs/protocol.md P8.5).
//
// A crash that blames nobody lists the runs that came shortly before it. Those that were not
// answered are retried together at the next primary, the culprit among them, and so the next crash
// would list them all again. Therefore a suspect first waits for the crashed node to come back, and
// then runs *on trial*: the worker begins one suspect at a time, and a crash names the one that has
// run last. A suspect that a crash has named gets a second trial, far apart from all others. If
// that ends in a crash, too, the map convicts it, and the Quarantine takes over.
//
// Suspects only ever wait here. Nothing is refused, and other runs are not delayed unless they are
// queued behind a suspect.
//
// Does no I/O and reads no clock. Not thread-safe; each worker has one.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/time/time.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/runtime/recent_runs.h"
#include "troupe/runtime/user_code.h"

namespace troupe {

class Suspects {
 public:
  // `build` is that of this node's program, and `runs` are those of the worker's loop.
  Suspects(uint64_t build, RecentRuns& runs) : build_(build), runs_(runs) {}
  ~Suspects() { runs_.EndAllTrials(); }
  KJ_DISALLOW_COPY(Suspects);

  // Takes a newer map. `self` is this node's boot number.
  void OnMap(absl::Time now, absl::Time wall_now, SharedMap map, Boot self);
  // Takes a crash that the cluster map may not have yet. After a second crash, too few voters may
  // be left to change the map.
  void OnCrash(absl::Time now, const Bug& bug);
  // Drops the suspects if their crashes are long past. Called regularly.
  void Tick(absl::Time now);

  // If true, Admit() need not be called. This is the usual case.
  bool empty() const { return by_fingerprint_.empty(); }
  // Called just before a run of `code` would begin. Returns nullopt if it may, which puts a suspect
  // on trial. Otherwise returns when to ask again.
  std::optional<absl::Time> Admit(absl::Time now, const UserCode& code);

 private:
  struct Suspect {
    std::set<std::string, std::less<>> named_in;  // The places for which a crash has named it.
    uint64_t naming = 0;                          // The value of `namings_` when it was last named.
    // For runs without an id: when the trials at each place began.
    std::map<std::string, absl::Time, std::less<>> first_trial;
  };

  void NoteNewCrash(absl::Time now);
  void Add(const Bug& crash);
  absl::Time SecondTrialOf(const Suspect& suspect) const;
  bool IsAcquitted(absl::Time now, const Suspect& suspect, const UserCode& code) const;

  const uint64_t build_;
  RecentRuns& runs_;
  SharedMap map_;
  Boot self_ = 0;
  absl::flat_hash_map<uint32_t, Suspect> by_fingerprint_;
  absl::Time expiry_ = absl::InfinitePast();  // Of all suspects.
  uint64_t namings_ = 0;                      // How often a crash has named a suspect.

  // The recent crashes, by the boot numbers of their processes.
  std::set<Boot> in_map_;
  std::set<Boot> only_heard_;
  size_t unrepaired_in_map_ = 0;
  absl::Time last_crash_ = absl::InfinitePast();  // When this worker learned of it.

  absl::Time next_first_trial_ = absl::InfinitePast();
  absl::Time next_second_trial_ = absl::InfinitePast();
};

}  // namespace troupe
