#include "troupe/membership/register/command_dispatcher.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

std::string WhyUnanswered(const std::string& refusal) {
  const char kMay[] = "the command may still take effect";
  if (refusal.empty()) return absl::StrCat("no voter answered in time; ", kMay);
  return absl::StrCat("no voter could do it in time: ", refusal, "; ", kMay);
}

}  // namespace

// Returns false if the voter that was asked last is the last one of the order.
bool CommandDispatcher::HasNext(const Waiting& waiting) const {
  return !order_.empty() && waiting.asked % order_.size() != 0;
}

// Adds the command to the message for the next voter in turn.
void CommandDispatcher::Ask(absl::Time now, uint64_t id, Waiting& waiting, Effects& out) {
  waiting.retry_at = now + std::clamp(2 * round_trip_, options_.retry_min, options_.retry_max);
  if (order_.empty()) return;
  waiting.last = order_[waiting.asked++ % order_.size()];
  auto at = std::ranges::find(out.send, waiting.last, &Send::to);
  if (at == out.send.end()) at = out.send.insert(at, Send{waiting.last, {}});
  at->items.push_back({id, waiting.command});
}

CommandDispatcher::Effects CommandDispatcher::Submit(absl::Time now, absl::Time deadline,
                                                     std::optional<Command> command, uint64_t& id) {
  Effects out;
  id = next_id_++;
  if (waiting_.size() >= options_.outstanding_max) {
    out.done.push_back({id, 0,
                        absl::ResourceExhaustedError(absl::StrCat(
                            options_.outstanding_max, " commands are unanswered already"))});
    return out;
  }
  if (!unanswered_since_) unanswered_since_ = now;
  Waiting& waiting = waiting_[id];
  waiting.command = std::move(command);
  waiting.deadline = deadline;
  Ask(now, id, waiting, out);
  return out;
}

CommandDispatcher::Effects CommandDispatcher::OnAnswers(absl::Time now,
                                                        std::span<const CommandAnswer> answers) {
  Effects out;
  for (const CommandAnswer& answer : answers) {
    auto at = waiting_.find(answer.id);
    // Nobody waits if another voter has answered already, or if the command's time is up.
    const bool waits = at != waiting_.end();
    if (answer.version != 0) {
      if (waits) out.done.push_back(answer);
      waiting_.erase(answer.id);
      unanswered_since_ = waiting_.empty() ? std::nullopt : std::optional(now);
      continue;
    }
    if (!waits) continue;
    // This voter could not carry out the command. Ask the next voter at once. After the last voter,
    // the command waits for its next retry.
    const std::string refusal(answer.status.message());
    if (!refusal.empty()) at->second.refusal = refusal;
    if (HasNext(at->second)) Ask(now, answer.id, at->second, out);
  }
  return out;
}

CommandDispatcher::Effects CommandDispatcher::OnOrder(absl::Time now, std::vector<VoterId> order) {
  Effects out;
  bool same_first = !order.empty() && !order_.empty() && order.front() == order_.front();
  order_ = std::move(order);
  if (same_first) return out;
  for (auto& [id, waiting] : waiting_) {
    waiting.asked = 0;
    Ask(now, id, waiting, out);
  }
  return out;
}

CommandDispatcher::Effects CommandDispatcher::OnVoterLost(absl::Time now, const VoterId& voter) {
  Effects out;
  for (auto& [id, waiting] : waiting_) {
    if (waiting.last == voter && HasNext(waiting)) Ask(now, id, waiting, out);
  }
  return out;
}

CommandDispatcher::Effects CommandDispatcher::Tick(absl::Time now) {
  Effects out;
  for (auto at = waiting_.begin(); at != waiting_.end();) {
    auto& [id, waiting] = *at;
    if (now >= waiting.deadline) {
      out.done.push_back({id, 0, absl::DeadlineExceededError(WhyUnanswered(waiting.refusal))});
      at = waiting_.erase(at);
      continue;
    }
    if (now >= waiting.retry_at) Ask(now, id, waiting, out);
    ++at;
  }
  return out;
}

absl::Time CommandDispatcher::wake() const {
  absl::Time wake = absl::InfiniteFuture();
  for (const auto& [id, waiting] : waiting_) {
    wake = std::min({wake, waiting.deadline, waiting.retry_at});
  }
  return wake;
}

}  // namespace troupe
