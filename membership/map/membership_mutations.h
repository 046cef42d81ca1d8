// MembershipMutations: switches that turn off single rules of the register and of the cluster map.
//
// For tests only; the public API cannot set these switches. With any of them on, the simulator or a
// random walk over a model must find a failure: a fork, lost data, an effect that happens twice, or
// a stale read. docs/simulation.md says how the tests search for these failures.
// P2.1 and the like are rules in docs/protocol.md.
#pragma once

#include "troupe/runtime/mutation.h"

namespace troupe {

struct MembershipMutations {
  // ---- Rules of the register (P2)

  // If true, a voter forgets the ballot that it promised. This breaks rule P2.1.
  Mutation promise_forgotten = false;
  // If true, a proposer uses one ballot for several values. This breaks rule P2.1.
  Mutation ballot_reused = false;
  // If true, a proposer skips the prepare step although a voter has rejected its last ballot. This
  // breaks rule P2.1.
  Mutation kept_after_rejection = false;
  // If true, a voter promises the same ballot twice. This breaks rule P2.1.
  Mutation equal_ballot_promised = false;
  // If true, a voter answers before its promise or acceptance is on disk. This breaks rule P2.2.
  Mutation answer_before_durable = false;
  // If true, a node that is no longer a voter forgets what it promised and accepted. This breaks
  // rule P2.3.
  Mutation removed_voter_forgets = false;
  // If true, a voter votes for a proposer that does not know the newest chosen value. This breaks
  // rule P2.3.
  Mutation stale_proposer_served = false;
  // If true, a proposer derives its new value from a value that may not be chosen yet. This breaks
  // rule P2.4.
  Mutation build_on_unchosen = false;
  // If true, while the voters are being changed, a majority of the old voters is enough. This
  // breaks rule P2.4.
  Mutation one_set_only = false;
  // If true, one new cluster map may contain two changes of the voters. This breaks rule P2.4.
  Mutation two_voter_changes = false;
  // If true, a value counts as chosen as soon as one voter has accepted it. This breaks rule P2.5.
  Mutation answer_before_quorum = false;
  // If true, a proposer treats a value as chosen because a single voter has accepted it. This
  // breaks rule P2.5.
  Mutation learn_accepted = false;
  // If true, the coordinator answers reads from its own memory, without asking a quorum. This
  // breaks rule P2.5.
  Mutation read_without_quorum = false;
  // If true, a majority of the nodes in the first cluster map can create the cluster. This breaks
  // rule P2.11.
  Mutation founding_without_all = false;
  // If true, nodes that are started with --expect create a cluster without regard to the nodes in
  // their --join list. This breaks rule P2.11.
  Mutation founding_without_seeds = false;

  // ---- Rules of the commands that change the map (P1, P3, P4)

  // If true, a node's new process can replace the node's current process without naming that
  // process's boot number. This breaks rule P1.2.
  Mutation replaces_any_boot = false;
  // If true, a process becomes a member although no other node can connect to it. This breaks rule
  // P1.10.
  Mutation undialed_joins = false;
  // If true, a node's new process counts as having all shard replicas of the old process. This
  // breaks rule P1.3.
  Mutation entry_by_node = false;
  // If true, when a node is marked down, even the last in-sync replica of a shard is removed.
  // This breaks rule P1.3.
  Mutation mark_down_removes_last = false;
  // If true, the commands MarkDown and Readmit do not check the node's readmission count. This
  // breaks rule P1.4.
  Mutation mark_down_ignores_readmissions = false;
  // If true, AlterIsr, the command that changes the in-sync set, does not check isr_version. This
  // breaks rule P3.15.
  Mutation alter_without_compare = false;
  // If true, the command MovePrimary checks neither the epoch nor isr_version. This breaks rule
  // P3.15.
  Mutation move_without_compare = false;
  // If true, replicas that leave the in-sync set can never be elected as primary. This breaks rule
  // P3.7.
  Mutation elr_never_filled = false;
  // If true, replicas can be elected as primary although they have missed changes. This breaks rule
  // P3.7.
  Mutation elr_never_emptied = false;
  // If true, any replica can join the in-sync set, not only learners on UP nodes. This breaks rule
  // P3.7.
  Mutation isr_takes_anyone = false;
  // If true, isr_version rises only when the in-sync set grows, not with every change. This breaks
  // rule P3.15.
  Mutation isr_version_stays = false;
  // If true, the election of a primary does not raise the epoch of the shard. This breaks rule
  // P3.2.
  Mutation epoch_stays = false;
  // If true, when a node is marked down, the minimum of in-sync replicas falls to 1. This breaks
  // rule P3.12.
  Mutation min_isr_falls = false;
  // If true, a node's read leases become void although the node is not proven dead. This breaks
  // rule P4.3.
  Mutation no_wait_on_suspicion = false;
  // If true, a node's new process takes over replicas on disk without holding the lock of the data
  // directory. This breaks rule P3.18.
  Mutation rename_without_lock = false;
  // If true, a node's new process takes over replicas although it has another data directory. This
  // breaks rule P3.18.
  Mutation rename_any_storage = false;
  // If true, a node's new process takes over the old process's replicas of shards, but no new epoch
  // of these shards begins. This breaks rule P3.18.
  Mutation rename_in_epoch = false;
};

inline constexpr MembershipMutations kNoMembershipMutations;

}  // namespace troupe
