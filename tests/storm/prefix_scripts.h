// The scripts with which simulated runs can begin (see Prefix in prefixes.h), sorted by the rules
// that the scripts test.
#pragma once

#include "absl/time/time.h"
#include "troupe/storm/prefixes.h"

namespace troupe::sim {

inline constexpr auto kMoment = absl::Milliseconds(40);
// The longest time that the cluster needs to mark a dead node down.
inline constexpr auto kDetection = absl::Seconds(6);

// ---- Defined in prefixes_epochs.cc
void IsolateOnce(Stage& s);
void IsolateTwice(Stage& s);
void SleepingPrimary(Stage& s);
void SlowHandoff(Stage& s);
void Handoff(Stage& s);
void WrongVerdicts(Stage& s);

// ---- Defined in prefixes_replicas.cc
void LastReplica(Stage& s);
void TornStreams(Stage& s);
void LearnerNear(Stage& s);
void BatchesAhead(Stage& s);
void Shrink(Stage& s);
void FastRestart(Stage& s);

// ---- Defined in prefixes_voters.cc
void Voters(Stage& s);
void PowerLoss(Stage& s);
void OldCoordinator(Stage& s);
void Founding(Stage& s);

// ---- Defined in prefixes_calls.cc
void Rush(Stage& s);
void Repeats(Stage& s);
void Relays(Stage& s);
void LateFrames(Stage& s);

}  // namespace troupe::sim
