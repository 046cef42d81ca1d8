// TaskGroup: the tasks of one piece of the user's work, such as a method or the body of a
// transaction. It keeps their errors until somebody awaits them, so that none gets lost.
//
//   const TaskGroup group = TaskGroup::Begin();
//   auto running = group.Run(method);
//   ...                                   // The method ends.
//   for (auto& unawaited : group.Close()) ...
//
// A Task belongs to the group in which it has begun, also after each wait, and so do the tasks that
// it begins.
//
// Threads: a group and its copies belong to one thread.
#pragma once

#include <any>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "kj/exception.h"
#include "troupe/runtime/recycled.h"

namespace troupe {

class TaskGroup {
 public:
  enum class Kind : uint8_t {
    kRunsOnce,
    kMayRunAgain,  // It may be undone and begun again, so it must change nothing outside.
  };
  struct Unawaited {
    kj::Exception error;
    std::any source = {};  // What has failed, in a form that those who add and close agree on.
  };
  class Note;
  class Scope;

  TaskGroup() = default;  // Stands for troupe's own tasks, and keeps no errors.
  TaskGroup(const TaskGroup& other) : TaskGroup(other.shared_) {}
  TaskGroup(TaskGroup&& other) noexcept : shared_(std::exchange(other.shared_, nullptr)) {}
  TaskGroup& operator=(TaskGroup other) noexcept {
    std::swap(shared_, other.shared_);
    return *this;
  }
  ~TaskGroup() {
    if (shared_ != nullptr && --shared_->references == 0) delete shared_;
  }

  static TaskGroup Begin(Kind kind = Kind::kRunsOnce) { return TaskGroup(new Shared(kind)); }
  static TaskGroup Current() { return TaskGroup(current_); }
  // Returns true if the code that runs now belongs to an open group of Kind::kMayRunAgain.
  static bool CurrentMayRunAgain() {
    return current_ != nullptr && current_->kind == Kind::kMayRunAgain && current_->is_open;
  }

  explicit operator bool() const { return shared_ != nullptr; }
  // Calls `work`, whose tasks then belong to this group, and returns its result.
  template <typename Work>
  decltype(auto) Run(Work&& work) const;

  // Keeps the error until the result is withdrawn. Does nothing after Close().
  [[gnu::cold]] Note Add(const kj::Exception& error, std::any source = {}) const;
  // Returns the oldest error that nobody has awaited, or null.
  const kj::Exception* FirstUnawaited() const {
    return shared_ == nullptr || shared_->errors == nullptr || shared_->errors->empty()
               ? nullptr
               : &shared_->errors->begin()->second.error;
  }
  // Ends the work, and returns the errors that nobody has awaited, the oldest first.
  std::vector<Unawaited> Close() const {
    if (shared_ != nullptr) shared_->is_open = false;
    return FirstUnawaited() == nullptr ? std::vector<Unawaited>() : TakeErrors();
  }

 private:
  struct Shared : Recycled {
    explicit Shared(Kind kind) : kind(kind) {}

    const Kind kind;
    bool is_open = true;
    uint32_t references = 0;
    uint64_t last_number = 0;
    std::unique_ptr<std::map<uint64_t, Unawaited>> errors;  // Null until the first error.
  };

  explicit TaskGroup(Shared* shared) : shared_(shared) {
    if (shared_ != nullptr) ++shared_->references;
  }
  [[gnu::cold]] std::vector<Unawaited> TakeErrors() const;

  static inline constinit thread_local Shared* current_ = nullptr;
  Shared* shared_ = nullptr;
};

// Names an error that a group keeps. If the note is merely destroyed, the error stays.
class TaskGroup::Note {
 public:
  Note() = default;

  // Says that somebody has taken the error.
  void Withdraw() const {
    if (group_ && group_.shared_->errors != nullptr) group_.shared_->errors->erase(number_);
  }

 private:
  friend class TaskGroup;
  Note(TaskGroup group, uint64_t number) : group_(std::move(group)), number_(number) {}

  TaskGroup group_;
  uint64_t number_ = 0;
};

// Makes a group, which may be empty, the current one of this thread until the scope ends.
class TaskGroup::Scope {
 public:
  explicit Scope(TaskGroup group)
      : group_(std::move(group)), outer_(std::exchange(current_, group_.shared_)) {}
  ~Scope() { current_ = outer_; }
  Scope(const Scope&) = delete;
  Scope& operator=(const Scope&) = delete;

 private:
  const TaskGroup group_;
  Shared* const outer_;
};

template <typename Work>
decltype(auto) TaskGroup::Run(Work&& work) const {
  const Scope scope(*this);
  return std::forward<Work>(work)();
}

}  // namespace troupe
