#include "load.h"

#include <algorithm>

namespace {

constexpr absl::Duration kCallLimit = absl::Seconds(60);

}  // namespace

Load::Load(troupe::Host& host, troupe::Client& client, const std::vector<std::string>& words,
           size_t in_flight)
    : host_(host), client_(client), words_(words), began_(in_flight, absl::InfiniteFuture()) {}

void Load::Start() {
  for (size_t slot = 0; slot < began_.size(); ++slot) callers_.push_back(KeepCalling(slot));
}

troupe::Task<void> Load::Done() {
  for (troupe::Task<void>& caller : callers_) co_await caller;
  callers_.clear();
}

Word::Ref& Load::RefOf(const std::string& word) {
  auto it = refs_.find(word);
  if (it == refs_.end()) {
    it = refs_.emplace(word, client_.Get<Word>(word, {.deadline = kCallLimit})).first;
  }
  return it->second;
}

const std::string* Load::NextWord() {
  if (next_ == words_.size()) {
    ++passes_;
    next_ = 0;
    finished_ = stopping_;
  }
  return finished_ ? nullptr : &words_[next_++];
}

troupe::Task<void> Load::KeepCalling(size_t slot) {
  for (const std::string* word = NextWord(); word != nullptr; word = NextWord()) {
    began_[slot] = host_.clock().Now();
    auto call = RefOf(*word).Add();
    const auto answer = co_await troupe::Settled(call);
    const absl::Time now = host_.clock().Now();
    if (now > kill_) gap_ = std::max(gap_, now - std::max(began_[slot], kill_));
    began_[slot] = absl::InfiniteFuture();
    if (answer.ok()) {
      ++answered_;
    } else {
      ++errors_;
      last_error_ = answer.error().what();
    }
  }
}

void Load::MarkKill(absl::Time at) {
  kill_ = at;
  gap_ = absl::ZeroDuration();
}

absl::Duration Load::GapSinceKill() const {
  absl::Duration gap = gap_;
  const absl::Time now = host_.clock().Now();
  for (absl::Time began : began_) {
    if (began < now && now > kill_) gap = std::max(gap, now - std::max(began, kill_));
  }
  return gap;
}
