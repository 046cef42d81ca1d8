#include "troupe/membership/register/command_queue.h"

#include <algorithm>
#include <utility>

namespace troupe {
namespace {

bool IsUrgent(const CommandItem& item) {
  return item.command && (std::holds_alternative<MarkDown>(*item.command) ||
                          std::holds_alternative<Join>(*item.command) ||
                          std::holds_alternative<Readmit>(*item.command));
}

}  // namespace

// The coordinator plans its own commands again after each change of the map, so they are compared
// by their contents. All other senders retry a request under its id.
bool CommandQueue::Waiting::IsRepeatedBy(const Waiting& other) const {
  if (asker != other.asker) return false;
  return asker == kNobody ? item.command == other.item.command : item.id == other.item.id;
}

std::deque<CommandQueue::Waiting>& CommandQueue::LineOf(const Waiting& waiting) {
  return IsUrgent(waiting.item) ? urgent_ : others_[waiting.asker];
}

void CommandQueue::Add(Waiting waiting) {
  LineOf(waiting).push_back(std::move(waiting));
  ++size_;
}

void CommandQueue::PutBack(Waiting waiting) {
  LineOf(waiting).push_front(std::move(waiting));
  ++size_;
}

bool CommandQueue::Has(const Waiting& waiting) const {
  const auto same = [&](const Waiting& earlier) { return earlier.IsRepeatedBy(waiting); };
  if (IsUrgent(waiting.item)) return std::ranges::any_of(urgent_, same);
  const auto line = others_.find(waiting.asker);
  return line != others_.end() && std::ranges::any_of(line->second, same);
}

size_t CommandQueue::CountLike(const CommandItem& item) const {
  return IsUrgent(item) ? urgent_.size() : size_ - urgent_.size();
}

std::vector<CommandQueue::Waiting> CommandQueue::Take(size_t count) {
  std::vector<Waiting> taken;
  for (; taken.size() < count && size_ > 0; --size_) taken.push_back(TakeNext());
  return taken;
}

CommandQueue::Waiting CommandQueue::TakeNext() {
  const auto pop = [](std::deque<Waiting>& line) {
    Waiting first = std::move(line.front());
    line.pop_front();
    return first;
  };
  if (!urgent_.empty()) return pop(urgent_);
  auto line = others_.upper_bound(last_turn_);
  if (line == others_.end()) line = others_.begin();
  last_turn_ = line->first;
  Waiting next = pop(line->second);
  if (line->second.empty()) others_.erase(line);
  return next;
}

void CommandQueue::Forget(AskerId asker) {
  size_ -= std::erase_if(urgent_, [&](const Waiting& waiting) { return waiting.asker == asker; });
  if (auto line = others_.extract(asker)) size_ -= line.mapped().size();
}

}  // namespace troupe
