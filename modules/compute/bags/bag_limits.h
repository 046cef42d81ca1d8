// Limits for the work of one turn of a bag, and the checks that all limits of bags fit those of
// actors: the size of a call, and the pages that one turn may change.
#pragma once

#include <cstddef>

#include "troupe/actors/calls/limits.h"
#include "troupe/actors/rows.h"
#include "troupe/compute/bag.h"
#include "troupe/compute/bags/bag_messages.h"

namespace troupe {

// A worker gets no further task while the inputs of its tasks have this size.
inline constexpr size_t kLeasedBytesMax = 4 << 20;
// The bag takes the tasks back from silent volunteers, one volunteer after another. Once one run of
// the actor (a turn) has changed this many bytes of state, the rest waits for a later turn. The
// same holds for cancelling tasks.
inline constexpr size_t kDismissBytesPerTurn = 4 << 20;
// Changing one task dirties about two 4 KiB pages of the actor's state, plus the pages that hold
// the task's input.
inline constexpr size_t kBytesPerChangedTask = 8 << 10;
// The most bytes that a task needs in a call, in addition to its input or result.
inline constexpr size_t kBytesPerSentTask = 256;

// Returns how many bytes of the actor's state pages change when the bag takes all tasks back from a
// worker.
constexpr size_t PageBytesOfDismissal(size_t input_bytes, size_t leases) {
  return input_bytes + (1 + leases) * kBytesPerChangedTask;
}

// ---- The checks. The last task may exceed a limit by its own size, which is up to kTaskBytesMax.

static_assert(kLeasedBytesMax + kTaskBytesMax + kBagBatchTasks * kBytesPerSentTask <= kCallBytesMax,
              "The tasks of a worker do not fit into one answer: lower kLeasedBytesMax");
static_assert(
    PageBytesOfDismissal(kLeasedBytesMax + kTaskBytesMax, kNodeLeasesMax) <= kTurnRowBytesMax,
    "One turn cannot take all tasks from a node: lower kLeasedBytesMax or kNodeLeasesMax");
static_assert(kDismissBytesPerTurn +
                      PageBytesOfDismissal(kLeasedBytesMax + kTaskBytesMax, kVolunteerLeasesMax) <=
                  kTurnRowBytesMax,
              "A turn that dismisses volunteers changes too much: lower kDismissBytesPerTurn");
static_assert(
    kTaskBytesMax <= kBagBatchBytes && kNodeLeasesMax <= kBagBatchTasks &&
        kVolunteerLeasesMax <= kBagBatchTasks,
    "The bag refuses the report of a busy worker: raise kBagBatchBytes or kBagBatchTasks");
// The results in a worker's report may have up to 2 * kBagBatchBytes, so the next checks use that
// size.
static_assert(2 * kBagBatchBytes + kBagBatchTasks * kBytesPerSentTask <= kCallBytesMax,
              "A batch of inputs or results does not fit into one call: lower kBagBatchBytes");
static_assert(2 * kBagBatchBytes + kNodeLeasesMax * kBytesPerChangedTask <= kTurnRowBytesMax,
              "One turn cannot store the results of a report: lower kBagBatchBytes");

}  // namespace troupe
