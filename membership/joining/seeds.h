// Seeds: the addresses by which a node joins a cluster, and the problems with these addresses.
//
// Each name in --join is resolved to all its addresses, and again from time to time until this node
// has joined. This node's own address is left out. Problems are logged at once, then at growing
// intervals.
//
// Threads: use it only on the control loop.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "kj/async.h"
#include "kj/function.h"
#include "troupe/membership/joining/founder_choice.h"
#include "troupe/membership/links/control_links.h"
#include "troupe/membership/links/self.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class Seeds {
 public:
  // `changed` is called with all addresses to try, whenever they may have changed.
  Seeds(Self& self, kj::Function<void(std::vector<std::string>)> changed);
  KJ_DISALLOW_COPY(Seeds);

  // `extra` contains the addresses of further nodes, which this node knows from its data directory.
  void Start(std::vector<std::string> extra);
  void Stop() { stopped_ = true; }  // Stops the search. Call when this node has joined, or leaves.

  // Returns true if it is certain that --join names no node other than this one.
  bool none() const { return unresolved_.empty() && addresses_.empty(); }
  // Returns all addresses in --join that are not this node's own.
  std::vector<SeedPlace> Others() const;
  void OnAnswer(const std::string& address, const std::string& node);
  void OnProblem(const std::string& address, const Visit& visit);

 private:
  struct Problem {
    std::string text;
    absl::Time say_at;  // The earliest time to log the same text again.
    absl::Duration wait = absl::ZeroDuration();
  };

  // `waited` is the time between the previous call and this one. Zero in the first call.
  kj::Promise<void> Resolve(std::string seed, absl::Duration waited);
  void Say(const std::string& seed, const Visit& visit);

  Self& self_;
  kj::Function<void(std::vector<std::string>)> changed_;
  std::set<std::string> unresolved_;
  std::set<std::string> addresses_;
  std::set<std::string> ourselves_;
  std::map<std::string, std::string> answered_by_;  // The node last seen at each address.
  // The addresses last found for each seed.
  std::map<std::string, std::vector<std::string>> stands_for_;
  std::map<std::string, Problem> problems_;
  bool stopped_ = false;
  Tasks tasks_;
};

}  // namespace troupe
