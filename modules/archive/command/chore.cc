#include "chore.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "operator_command.h"
#include "troupe/rpc/status.h"

namespace troupe {

void Trouble::Note(const std::string& why) {
  const absl::Time now = absl::Now();
  since_ = std::min(since_, now);
  if (now < since_ + patience_ || now < said_ + absl::Minutes(1)) return;
  said_ = now;
  PrintError(absl::StrCat("warning: ", what_, ": ", why));
}

void Trouble::End() {
  const absl::Time since = std::exchange(since_, absl::InfiniteFuture());
  if (std::exchange(said_, absl::InfinitePast()) == absl::InfinitePast()) return;
  PrintError(absl::StrCat("over after ", absl::ToInt64Seconds(absl::Now() - since), " s: ", what_));
}

Chore::Chore(std::string what, absl::Duration pause, std::function<void()> work)
    : thread_(&Chore::Run, this, Trouble(std::move(what), absl::ZeroDuration()), pause,
              std::move(work)) {}

Chore::~Chore() {
  {
    const std::lock_guard lock(mutex_);
    has_ended_ = true;
  }
  Wake();
  thread_.join();
}

void Chore::Wake() {
  const std::lock_guard lock(mutex_);
  is_woken_ = true;
  changed_.notify_one();
}

void Chore::Run(Trouble trouble, absl::Duration pause, const std::function<void()>& work) {
  for (std::unique_lock lock(mutex_); !has_ended_; is_woken_ = false) {
    lock.unlock();
    try {
      work();
      trouble.End();
    } catch (const kj::Exception& error) {
      trouble.Note(Words(error));
    }
    lock.lock();
    changed_.wait_for(lock, absl::ToChronoNanoseconds(pause), [this] { return is_woken_; });
  }
}

}  // namespace troupe
