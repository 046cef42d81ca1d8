// The example of docs/guide/streams.md: an actor that takes a file line by line.
#pragma once

#include "guide.troupe.h"
#include "troupe/state_map/state_map.h"

class LogFileActor final : public LogFile::Actor {
  Task<void> Append(uint64_t number, std::string line) override {
    if (number != lines_.size()) throw troupe::Error("this is not the next line");
    lines_.Put(number, line);
    co_return;
  }
  Task<uint64_t> Size() const override { co_return lines_.size(); }

  troupe::StateMap<uint64_t, std::string> lines_{*this, "lines"};
};
