#include "troupe/membership/register/coordinator.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/map/apply.h"
#include "troupe/membership/map/membership_mutations.h"
#include "troupe/runtime/invariant.h"

namespace troupe {
namespace {

std::shared_ptr<const ClusterState> DecodeMap(const ValuePtr& value) {
  absl::StatusOr<ClusterState> state = StateOf(*value);
  if (!state.ok()) return nullptr;
  return std::make_shared<const ClusterState>(*std::move(state));
}

// A proposal may need four exchanges with the voters: two prepares, a write-back and a write.
constexpr int kExchangesMax = 4;
// After a write, a busy proposer begins its next one within two round trips and this time.
constexpr absl::Duration kNextWriteMargin = absl::Milliseconds(10);

// Returns true if no call waits for this command, because its shard has enough replicas in sync and
// only gains or loses a spare one. If a primary asks to remove a replica, that replica is silent
// and holds up calls. Only the coordinator itself (kNobody) removes replicas that answer.
bool IsAboutSpareReplicas(const CommandQueue::Waiting& waiting, const ClusterState& map) {
  if (!waiting.item.command) return false;
  const auto has_enough = [&map](ShardId shard) {
    return shard < map.shards.size() && map.shards[shard].isr.size() >= map.min_isr(shard);
  };
  if (const auto* add = std::get_if<AddLearner>(&*waiting.item.command))
    return has_enough(add->shard);
  const auto* alter = std::get_if<AlterIsr>(&*waiting.item.command);
  if (alter == nullptr || !has_enough(alter->shard)) return false;
  const auto& isr = map.shards[alter->shard].isr;
  return waiting.asker == CommandQueue::kNobody ||
         (alter->isr != isr && std::ranges::includes(alter->isr, isr));
}

absl::Status Drains() { return absl::UnavailableError("this node drains: ask another voter"); }
absl::Status Yields() {
  return absl::UnavailableError("another voter is changing the cluster map");
}

}  // namespace

Coordinator::Coordinator(RegisterProposer proposer, CoordinatorOptions options)
    : options_(options), proposer_(std::move(proposer)), map_(DecodeMap(proposer_.known())) {}

bool Coordinator::IsRepeated(const Waiting& waiting) const {
  return queue_.Has(waiting) ||
         std::ranges::any_of(batch_, [&](const Waiting& w) { return w.IsRepeatedBy(waiting); });
}

bool Coordinator::MustYield(absl::Time now) const {
  return !proposer_.timer().first() && now < rival_.yield_until;
}

// Returns OK if this voter can take one more command now, and otherwise the reason why not.
absl::Status Coordinator::Admit(absl::Time now, const CommandItem& item) const {
  if (stopped_) return Drains();
  if (MustYield(now)) return Yields();
  if (queue_.CountLike(item) < options_.queue_max) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat(options_.queue_max, " commands are waiting already"));
}

void Coordinator::Refuse(const std::vector<Waiting>& refused, const absl::Status& why,
                         Effects& out) {
  for (const Waiting& waiting : refused) {
    if (waiting.asker != kNobody) out.answers.push_back({waiting.asker, {waiting.item.id, 0, why}});
  }
}

void Coordinator::RefuseQueue(const absl::Status& why, Effects& out) {
  Refuse(queue_.Take(queue_.size()), why, out);
}

Coordinator::Effects Coordinator::OnCommands(absl::Time now, AskerId asker,
                                             std::vector<CommandItem> items) {
  Effects out;
  for (CommandItem& item : items) {
    Waiting waiting{asker, std::move(item)};
    if (IsRepeated(waiting)) continue;  // One answer is enough.
    if (const absl::Status admitted = Admit(now, waiting.item); admitted.ok()) {
      pressing_ |= map_ == nullptr || !IsAboutSpareReplicas(waiting, *map_);
      queue_.Add(std::move(waiting));
    } else {
      Refuse({std::move(waiting)}, admitted, out);
    }
  }
  StartBatch(now, out);
  return out;
}

absl::Duration Coordinator::ProposalTime(absl::Time now) const {
  const absl::Duration measured = kExchangesMax * proposer_.timer().Allowance(now);
  return IsOverdue(now) ? std::max(measured, options_.patience) : measured;
}

absl::Time Coordinator::NextBatch() const {
  if (proposer_.busy() || queue_.empty()) return absl::InfiniteFuture();
  return pressing_ || queue_.size() >= options_.batch_max ? absl::InfinitePast() : gather_until_;
}

void Coordinator::StartBatch(absl::Time now, Effects& out) {
  if (now < NextBatch()) return;
  // Each command of the previous batch has been answered or put back.
  TROUPE_INVARIANT(batch_.empty(), batch_.size());
  gather_until_ = now + options_.gather;
  batch_ = queue_.Take(options_.batch_max);
  pressing_ &= !queue_.empty();
  verdicts_.clear();
  overdue_ = now + std::max(options_.patience / 4, ProposalTime(now));
  const auto patience = std::max(options_.patience, ProposalTime(now));
  Perform(
      now,
      proposer_.Start(now, now + patience, [this](const ValuePtr& base) { return Judge(base); }),
      out);
}

std::shared_ptr<const ClusterState> Coordinator::StateOfBase(const ValuePtr& base) {
  if (proposed_ == base) return proposed_state_;
  return DecodeMap(base);
}

// Returns true for a change of the voters whose new voters this node cannot reach with a majority.
// Such a change can be planned because the map may still list dead processes.
bool Coordinator::NeedsAbsentVoters(const Command& command) const {
  const auto* change = std::get_if<SetPendingVoters>(&command);
  if (change == nullptr) return false;
  return 2 * std::ranges::count_if(change->to, options_.reaches) <= std::ssize(change->to);
}

// Applies the batch to `base`, one command after the other. Stops after a change of the voters,
// because one new map must not contain two such changes (P2.4).
ValuePtr Coordinator::Judge(const ValuePtr& base) {
  verdicts_.clear();
  std::shared_ptr<const ClusterState> start = StateOfBase(base);
  if (start == nullptr) {
    verdicts_.assign(batch_.size(),
                     absl::UnavailableError("this program cannot read the cluster map"));
    return base;
  }
  ClusterState state = *start;
  for (const Waiting& waiting : batch_) {
    if (!waiting.item.command) {
      verdicts_.push_back(absl::OkStatus());
      continue;
    }
    if (NeedsAbsentVoters(*waiting.item.command)) {
      verdicts_.push_back(absl::UnavailableError("too few of the new voters can be reached"));
      continue;
    }
    verdicts_.push_back(ApplyInPlace(*start, state, *waiting.item.command));
    const bool changes_voters = state.voters != start->voters || state.pending != start->pending;
    if (changes_voters && !Mutated(kTwoVoterChanges)) break;
  }
  // Voters change only to those that a chosen map has named as pending (P2.4).
  TROUPE_INVARIANT(state.voters == start->voters || state.voters == start->pending, start->version);
  proposed_ = base;
  proposed_state_ = start;
  if (state.version == start->version) return base;
  proposed_ = ValueOf(state);
  proposed_state_ = std::make_shared<const ClusterState>(std::move(state));
  return proposed_;
}

Coordinator::Effects Coordinator::OnReply(absl::Time now, const VoterId& from,
                                          const VoterReply& reply) {
  Effects out;
  Perform(now, proposer_.OnReply(now, from, reply), out);
  return out;
}

// This voter yields to another proposer's accept requests, but not to its prepare requests. A
// proposer that reaches no quorum retries its prepares for ever, and must not block the others.
Coordinator::Effects Coordinator::Overhear(absl::Time now, const VoterRequest& request) {
  Effects out;
  const auto* chosen = std::get_if<ChosenNotice>(&request);
  if (chosen != nullptr && chosen->ballot == rival_.ballot) {
    proposer_.OnMeasured(now, now - rival_.began);
    const absl::Duration round_trips = 2 * (now - rival_.began);
    rival_.yield_until =
        now + std::min(round_trips + kNextWriteMargin, proposer_.timer().Attempt(now));
  }
  const auto* accept = std::get_if<AcceptRequest>(&request);
  if (accept == nullptr || proposer_.WritesAbove(accept->ballot)) return out;
  proposer_.NoteBallot(accept->next);
  rival_ = {accept->ballot, now, now + proposer_.timer().Attempt(now)};
  if (!MustYield(now)) return out;
  // Keep no commands. Their senders also ask the other proposer, so the commands would be done by
  // the time that this voter could propose them.
  proposer_.Cancel();
  Refuse(std::exchange(batch_, {}), Yields(), out);
  RefuseQueue(Yields(), out);
  return out;
}

void Coordinator::OnVoterLost(const std::string& node) {
  if (rival_.ballot.node == node) rival_ = {};
}

Coordinator::Effects Coordinator::Tick(absl::Time now) {
  Effects out;
  if (proposer_.busy() && now >= proposer_.wake()) Perform(now, proposer_.Tick(now), out);
  StartBatch(now, out);
  return out;
}

absl::Time Coordinator::wake() const { return std::min(NextBatch(), proposer_.wake()); }

void Coordinator::Perform(absl::Time now, RegisterProposer::Effects effects, Effects& out) {
  std::move(effects.send.begin(), effects.send.end(), std::back_inserter(out.send));
  NoticeMap(out);
  if (!effects.outcome) return;
  EndBatch(*effects.outcome, out);
  StartBatch(now, out);
}

// Puts the newest chosen map into `out`, if the proposer has learned of a newer one.
void Coordinator::NoticeMap(Effects& out) {
  const ValuePtr& known = proposer_.known();
  if (map_ != nullptr && known->version <= map_->version) return;
  std::shared_ptr<const ClusterState> state = StateOfBase(known);
  if (state == nullptr) return;
  map_ = state;
  out.map = std::move(state);
}

void Coordinator::EndBatch(const absl::StatusOr<ValuePtr>& outcome, Effects& out) {
  reaches_quorum_ = !absl::IsDeadlineExceeded(outcome.status());
  std::vector<Waiting> batch = std::exchange(batch_, {});
  if (!outcome.ok()) {
    // Refuse the queue, too. Otherwise it would fill up with commands for which nobody waits any
    // more. Senders retry the commands that they still need.
    const absl::Status unknown = absl::UnavailableError(outcome.status().message());
    Refuse(batch, unknown, out);
    return RefuseQueue(unknown, out);
  }
  // The answers are those that Judge() has computed for this batch.
  TROUPE_INVARIANT(!verdicts_.empty() && verdicts_.size() <= batch.size(), verdicts_.size(),
                   batch.size());
  pressing_ |= batch.size() > verdicts_.size();
  for (; batch.size() > verdicts_.size(); batch.pop_back()) queue_.PutBack(std::move(batch.back()));
  for (size_t i = 0; i < batch.size(); ++i) {
    if (batch[i].asker == kNobody) continue;
    out.answers.push_back(
        {batch[i].asker, {batch[i].item.id, (*outcome)->version, std::move(verdicts_[i])}});
  }
}

void Coordinator::OnMap(const ClusterState& map) {
  if (map_ != nullptr && map.version <= map_->version) return;
  map_ = std::make_shared<const ClusterState>(map);
  proposed_ = ValueOf(map);
  proposed_state_ = map_;
  proposer_.Learn(proposed_);
}

void Coordinator::Forget(AskerId asker) {
  queue_.Forget(asker);
  for (Waiting& waiting : batch_) {
    if (waiting.asker == asker) waiting.asker = kNobody;
  }
}

Coordinator::Effects Coordinator::StopProposing(absl::Time) {
  Effects out;
  stopped_ = true;
  RefuseQueue(Drains(), out);
  return out;
}

std::vector<VoterId> CoordinatorOrder(const ClusterState& map, std::span<const VoterView> views) {
  auto rank = [&](const VoterId& id) {
    const auto view = std::ranges::find(views, id, &VoterView::id);
    const NodeEntry* node = map.FindNode(id.node);
    bool gone = view == views.end() || view->health == VoterView::Health::kGone;
    bool down = node == nullptr || !node->alive();
    bool draining = node != nullptr && node->state == NodeState::kDraining;
    return std::tuple(gone, !gone && !view->joined, down, draining, id);
  };
  std::vector<VoterId> order = map.voters;
  std::ranges::sort(order, {}, rank);
  return order;
}

}  // namespace troupe
