// Report: prints the results of a run as a table and as one line of JSON.
#pragma once

#include <optional>
#include <string>
#include <vector>

struct Result {
  std::string name;  // For example "rpc/16B/sequential/over_capnp".
  double value = 0;
  std::string unit;
  // The worst value that is good enough; nullopt if there is no target.
  std::optional<double> target;
  std::string detail;  // Further text for the table, such as the spread of the values.
  enum class Bound { kAtMost, kAtLeast } bound = Bound::kAtMost;  // What the target is.
  bool met() const {
    return !target || (bound == Bound::kAtMost ? value <= *target : value >= *target);
  }
};

class Report {
 public:
  // Prints a heading that says what the next results are and how they were measured.
  void Begin(const std::string& heading);
  void Say(const std::string& text);
  void Add(Result result);

  bool all_met() const;
  std::string Json() const;

 private:
  std::vector<Result> results_;
};
