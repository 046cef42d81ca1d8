// The examples of docs/guide/state.md.
#pragma once

#include <deque>
#include <numeric>

#include "guide.troupe.h"
#include "troupe/state_map/disk_map.h"

class NotepadActor final : public Notepad::Actor {
  Task<Notepad::WriteReply> Write(std::string note) override {
    state_.notes.push_back(note);
    if (note.empty()) throw troupe::Error("the note is empty");  // Undoes the line above.
    co_return {static_cast<uint32_t>(state_.notes.size()), ++calls_of_object_};
  }
  Task<void> Close() override {
    context().Deactivate();
    co_return;
  }
  Task<void> Discard() override {
    context().Erase();
    co_return;
  }

  uint32_t calls_of_object_ = 0;  // Not in state_, so troupe does not save it.
};

class GaugeActor final : public Gauge::Actor {
  Task<double> Measure(int32_t value) override {
    window_.push_back(value);
    if (window_.size() > 3) window_.pop_front();
    co_return std::accumulate(window_.begin(), window_.end(), 0.0) / window_.size();
  }
  void Save(GaugeState::Builder out) const override {
    auto list = out.initWindow(window_.size());
    for (size_t i = 0; i < window_.size(); ++i) list.set(i, window_[i]);
  }
  void Load(GaugeState::Reader in) override {
    for (const int32_t value : in.getWindow()) window_.push_back(value);
  }

  std::deque<int32_t> window_;
};

class ArchiveActor final : public Archive::Actor {
  Task<void> Store(std::string name, std::string text) override {
    co_await documents_.Put(name, text);
  }
  Task<std::optional<std::string>> Read(std::string name) const override {
    co_return co_await documents_.Get(name);
  }

  troupe::DiskMap<std::string, std::string> documents_{*this, "documents"};
};
