// The PMI server: a process that tells the MPI libraries of a machine's ranks about each other.
//
// Each machine has one in each epoch, even if it has several nodes, because the ranks of a machine
// must find each other to share memory. The node of the machine's first rank starts it, by running
// its own program again. It sends the PmiJob over the process's channel, and carries the fences to
// the other machines.
//
// The keeper of each rank dials PmiJob::socket, and these notes (node_channel.h) follow:
//
//   keeper: kPrepare     server: kAnswer, with the rank's variables, each ended by a zero byte
//   keeper: kSocket      server: kInit, kFinalize and kAbort, each before the rank can go on
//   server: kFence       keeper: kFence; only on the connection of the first rank
#pragma once

namespace troupe {

inline constexpr char kPmiServerVariable[] = "_TROUPE_PMI_SERVER";  // Has the channel.

// Returns at once unless a node has started this process as its PMI server. Otherwise never does.
void RunPmiServerIfAsked();

}  // namespace troupe
