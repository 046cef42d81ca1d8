// TraderBook: the state of one trader (TraderState in trader.capnp) as a C++ struct. The checks at
// the end of a run compare the states of all traders.
//
// A value type.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "trader.troupe.h"

namespace troupe::sim {

inline bool IsAmong(const std::vector<uint64_t>& list, uint64_t one) {
  return std::find(list.begin(), list.end(), one) != list.end();
}

struct TraderBook {
  using Named = std::vector<std::pair<std::string, uint64_t>>;
  using Counts = std::map<std::string, uint64_t>;

  static TraderBook From(TraderState::Reader in);
  friend bool operator==(const TraderBook& a, const TraderBook& b) = default;
  void Write(TraderState::Builder out) const;

  // Records an error of the trader. Keeps only the first one.
  void Wrong(std::string what) {
    if (wrong.empty()) wrong = std::move(what);
  }

  int64_t cash = 0;
  std::vector<uint64_t> deals, brokered, notes;
  Counts sent, received;
  std::vector<uint64_t> begun, ended;
  uint64_t announced = 0;
  Named items;
  Counts watches;
  Named dropped, notices;
  uint64_t serial = 0;
  Named guests;
  std::string wrong;
};

}  // namespace troupe::sim
