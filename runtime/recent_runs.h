// RecentRuns: which code of actors one event loop has run in about the last half second.
//
// Code that damages the heap seldom crashes by itself. The process aborts a little later, in some
// other use of malloc(). The crash note then lists these runs as suspects, and names any code that
// was *on trial* here, which means that it was a suspect of an earlier crash and has run again
// (docs/protocol.md P8.5).
//
// A run is known by its fingerprint, UserCode::fingerprint(). The record has a fixed size, and its
// const functions allocate nothing, so that a signal handler can read it.
//
// Threads: only the loop's own thread and the crash handler use it.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>

#include "absl/time/time.h"

namespace troupe {

class UserCode;

class RecentRuns {
 public:
  // Age() keeps each run for at least half of this time, and then forgets it.
  static constexpr absl::Duration kKeptFor = absl::Milliseconds(500);

  RecentRuns();
  ~RecentRuns();

  // Notes that `code` begins to run, or goes on after a wait. This is on the path of every call.
  void Add(uint32_t fingerprint, const UserCode& code) {
    if (fingerprint == newest_ && trials_ == nullptr) return;
    ring_[end_++ % kRingSize] = newest_ = fingerprint;
    if (trials_ != nullptr) NoteIfOnTrial(code);
  }
  // Forgets old runs. Called regularly, so that Add() need not read a clock.
  void Age(absl::Time now);
  // Returns the fingerprint of the run that came `back` runs before the newest one.
  std::optional<uint32_t> Get(uint64_t back) const;

  // From now on, keeps the full name of `code`, and notes when it runs.
  void BeginTrial(const UserCode& code);
  void EndTrial(const UserCode& code);
  void EndAllTrials();
  bool IsOnTrial(const UserCode& code) const;
  // Returns the code on trial that has run last, or null if none is among the recent runs.
  const UserCode* LastOnTrial() const;

 private:
  static constexpr uint64_t kRingSize = 1024;  // Several times what fits into a crash note.
  struct Trials;

  void NoteIfOnTrial(const UserCode& code);

  // Runs are numbered. Those from `begin_` to before `end_` are recent.
  uint64_t begin_ = 0;
  uint64_t end_ = 0;
  uint32_t newest_ = 0;  // One turn enters its code several times, and needs only one entry.
  std::unique_ptr<Trials> trials_;  // Usually null.
  uint64_t end_when_aged_ = 0;
  absl::Time aged_at_ = absl::InfinitePast();
  std::array<uint32_t, kRingSize> ring_ = {};
};

}  // namespace troupe
