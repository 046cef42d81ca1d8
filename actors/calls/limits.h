// Limits for the size of a call, and for the size of the data that the replicas of a shard keep for
// one actor. Data that is sent together must fit into one frame (rpc/limits.h).
//
// To allow larger results of calls, raise kCallBytesMax, which also limits the parameters. To allow
// larger states of actors, raise kStateBytesMax. If a message no longer fits, a static_assert says
// which other limits to change. Programs that were built with the old limits may refuse the larger
// messages, so update all programs before an actor returns or stores more.
//
// If you change one of these limits, change the number ("8 MiB") in docs/semantics.md and
// docs/errors.md, too.
#pragma once

#include <cstddef>

#include "troupe/actors/call_metadata.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/rpc/limits.h"

namespace troupe {

inline constexpr size_t kChainMax = 64;           // Depth of nested calls. More must be a mistake.
inline constexpr size_t kCallBytesMax = 8 << 20;  // Limit for the parameters, and for the results.

// Limits for the parameters of one one-way call, and for all one-way calls of one turn.
inline constexpr size_t kOneWayCallBytesMax = 4 << 20;
inline constexpr size_t kOneWayBytesMax = 64 << 20;

// A shard stores the results of a client's calls, in case the client retries them. These are the
// limits for one result, and for all results of one client. Beyond them, a retry gets ResultGone.
inline constexpr size_t kStoredResultBytesMax = 64 << 10;
inline constexpr size_t kStoredResultsBytesMax = 4 << 20;
// Limits for the steps of one run, and for the results that its journal keeps. A run that has
// reached one of them can have no further effect.
inline constexpr size_t kStepsMax = 1 << 18;
inline constexpr size_t kJournalBytesMax = 64 << 20;

// ---- Limits for the data that the replicas keep for one actor. A new replica gets it in one
// frame.

// Limit for the state of an actor, and for each of its rows.
inline constexpr size_t kStateBytesMax = 8 << 20;
// Limit for the note that tells the next primary which run to replay.
inline constexpr size_t kBegunBytesMax = 768 << 10;

// ---- The checks

// Room for the smaller parts of a frame: the header of a call, or the names of an
// actor.
inline constexpr size_t kFrameRestBytes = 256 << 10;

static_assert((kChainMax + 2) * (kKeyBytesMax + 64) + 2 * kCallMetadataBytesMax <= kFrameRestBytes,
              "The header of a call needs more room: raise kFrameRestBytes");
static_assert(
    kCallBytesMax + kFrameRestBytes <= kFrameBytesMax,
    "The parameters or results of a call do not fit into a frame: raise kFrameBytesMax in "
    "rpc/limits.h");
// Limit for the state and the books (state/actor_books.h) of an actor or a row together.
inline constexpr size_t kStoredBytesMax = kFrameBytesMax - kFrameRestBytes;
static_assert(kStateBytesMax + kBegunBytesMax < kStoredBytesMax,
              "The state and the books of one actor do not fit into a frame: lower one of "
              "their limits, or raise kFrameBytesMax in rpc/limits.h");

}  // namespace troupe
