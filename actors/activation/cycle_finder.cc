#include "troupe/actors/activation/cycle_finder.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/limits.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/backoff.h"

namespace troupe {
namespace {

// Most waits end by themselves before the first search. A cycle is found soon after its last call
// has arrived, so the later searches only make up for questions that were lost.
constexpr Backoff kSearchPauses{absl::Milliseconds(200), absl::Seconds(8)};
// An actor with thousands of callers searches more rarely, so that it does not add to their load.
constexpr absl::Duration kPausePerQuestion = absl::Milliseconds(2);
constexpr absl::Duration kQuestionLimit = absl::Seconds(1);
constexpr size_t kQuestionsAtOnce = 32;
constexpr size_t kTurnsSearchedMax = 1 << 16;

uint64_t NumberOf(const InboundCall& call) { return LinkOf(InboundId(call.header())); }

}  // namespace

kj::Exception CallCycle(const std::string& cycle) {
  return Failed(absl::StrCat("call cycle: ", cycle,
                             "; each of them waits for the next. Use Tell(), which does not wait, "
                             "or pass what the callee needs as a parameter"),
                ErrorCode::kCallCycle);
}

void CycleFinder::Look(absl::Time now, const Holdup& holdup) {
  const Holdup before = std::exchange(seen_, holdup);
  if (holdup.turn != before.turn || !holdup.waits_for_others) next_ = absl::InfiniteFuture();
  if (holdup.calls != before.calls || next_ == absl::InfiniteFuture()) {
    pause_ = kSearchPauses.min;
    next_ = std::min(next_, now + pause_);
  }
  if (now < next_) return;
  if (searching_ || now < not_before_) {
    next_ = std::max(not_before_, now + kSearchPauses.min);
    return;
  }
  next_ = now + (pause_ = kSearchPauses.Next(pause_));
  search_.emplace(Search(holdup.turn));
}

kj::Promise<Payload> CycleFinder::Ask(const ActorId& actor, capnp::MessageBuilder& request) {
  CallHeader header{actor, kActivationInterface, kWaitersMethod};
  header.by_actor = true;
  return caller_.Call(std::move(header), Payload::Of(request), self_.Now() + kQuestionLimit);
}

// Searches breadth first, so it finds the shortest cycle through this actor's turn.
Task<void> CycleFinder::Search(uint64_t turn) {
  std::vector<WaitingTurn> turns;
  turns.push_back({{self_.id, turn}});
  std::set<std::pair<uint64_t, ActorId>> known;
  size_t asked = 0;
  searching_ = true;
  KJ_DEFER(searching_ = false; not_before_ = self_.Now() + kPausePerQuestion * asked);
  while (asked < std::min(turns.size(), kTurnsSearchedMax) && !self_.stopped) {
    std::vector<kj::Promise<Payload>> questions;
    for (size_t i = asked; i < turns.size() && questions.size() < kQuestionsAtOnce; ++i) {
      capnp::MallocMessageBuilder request;
      request.initRoot<wire::WaitersRequest>().setTurn(turns[i].link.turn);
      questions.push_back(Ask(turns[i].link.actor, request));
    }
    std::optional<WaitingTurn> closing;
    for (auto& question : questions) {
      const size_t at = asked++;
      auto answer = co_await Settled(question);
      if (!answer.ok()) continue;
      const MessageIn<wire::Waiters> waiters(answer.value().bytes());
      for (const auto call : waiters->getCalls()) {
        bool has_effects = false;
        for (CallChain chain = DecodeChain(call.getChain()); !chain.empty(); chain.pop_back()) {
          ChainLink& link = chain.back();
          link.has_effects = has_effects |= link.has_effects;
          if (link.turn == turn && link.actor == self_.id) {
            closing = {link, at, call.getId()};
          } else if (known.emplace(link.turn, link.actor).second) {
            turns.push_back({link, at, call.getId()});
          }
        }
      }
      if (closing) break;
    }
    if (!closing || self_.stopped) continue;
    auto broken = Break(turns, *closing);
    auto ignored = co_await Settled(broken);
    co_return;
  }
}

// Has one call of the cycle refused. All actors of a cycle choose the same call. They prefer one
// whose callers have had no effect, because these can be undone and begin again.
kj::Promise<Payload> CycleFinder::Break(const std::vector<WaitingTurn>& turns,
                                        const WaitingTurn& last) {
  const WaitingTurn* victim = &last;
  std::string cycle = self_.Name();
  for (const WaitingTurn* waiter = &last;; waiter = &turns[waiter->at]) {
    const auto rank = [](const WaitingTurn* one) {
      return std::tuple(one->call == 0, one->link.has_effects, one->call);
    };
    if (rank(waiter) < rank(victim)) victim = waiter;
    absl::StrAppend(&cycle, " -> ", self_.worker.NameOf(turns[waiter->at].link.actor));
    if (waiter->at == 0) break;
  }
  const ChainLink& callee = turns[victim->at].link;
  capnp::MallocMessageBuilder message;
  auto request = message.initRoot<wire::WaitersRequest>();
  request.setTurn(callee.turn);
  request.setVictim(victim->call);
  request.setIsFinal(victim->link.has_effects);
  request.setCycle(cycle.substr(0, kFailureTextBytesMax).c_str());
  return Ask(callee.actor, message);
}

Payload CycleFinder::Answer(const Payload& params, absl::Time now, const Waits& waits) {
  const MessageIn<wire::WaitersRequest> request(params.bytes());
  capnp::MallocMessageBuilder message;
  auto answer = message.initRoot<wire::Waiters>();
  const uint64_t turn = request->getTurn();
  const bool is_claimant = waits.claim != nullptr && waits.claim->claimant == turn;
  if (waits.turn != turn && !is_claimant) return Payload::Of(message);
  Mailbox& mailbox = waits.mailbox;

  if (const uint64_t victim = request->getVictim(); victim != 0) {
    const auto index =
        mailbox.Find([victim](const InboundCall& call) { return NumberOf(call) == victim; });
    const std::string cycle = request->getCycle().cStr();
    if (index) {
      mailbox.Take(*index).call->Finish(
          request->getIsFinal()
              ? CallCycle(cycle)
              : Overloaded(absl::StrCat("call cycle: ", cycle,
                                        "; one of these calls has given way, and did not run"),
                           ErrorCode::kCallCycle));
    }
    return Payload::Of(message);
  }

  std::vector<std::pair<uint64_t, CallChain>> calls;
  for (size_t i = 0, bytes = 0; i < mailbox.size() && bytes < kCallBytesMax / 2; ++i) {
    const InboundCall* call = mailbox.at(i).call.get();
    if (call == nullptr || call->header().chain.empty()) continue;
    if (is_claimant && call->header().chain.back().turn == turn) continue;  // It holds the lock.
    calls.emplace_back(NumberOf(*call), call->header().chain);
    for (const ChainLink& link : call->header().chain) bytes += sizeof link + link.actor.key.size();
  }
  if (is_claimant) {
    for (const auto& [at, chain] : waits.claim->turned_away) {
      if (now - at < ClaimWaits::kRetriesWithin && chain.back().turn != turn)
        calls.emplace_back(0, chain);
    }
  } else {
    for (const ActorId& claimed : waits.claimed) calls.push_back({0, {{claimed, turn}}});
  }
  auto list = answer.initCalls(static_cast<unsigned>(calls.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    list[i].setId(calls[i].first);
    EncodeChain(calls[i].second, list[i].initChain());
  }
  return Payload::Of(message);
}

}  // namespace troupe
