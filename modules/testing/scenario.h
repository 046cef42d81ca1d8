// Scenario: what the actions and conditions of a Fuzzer can use.
// Bounds: the limits of a sum that calls change, even if some of them end without an answer.
//
// Both are valid during one run, on its thread.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <typeindex>
#include <vector>

#include "troupe/actors/any_ref.h"
#include "troupe/actors/client.h"
#include "troupe/actors/provided.h"
#include "troupe/rpc/status.h"
#include "troupe/testing/saved_state.h"

namespace troupe::testing {

class Bounds {
 public:
  // Waits for `call`, and passes on its result or error. Counts `amount` if the call is answered,
  // and not if its method throws. Until then, and after any other error, both are possible.
  template <typename T>
  Task<T> Add(int64_t amount, Task<T> call) {
    int64_t& outer = amount < 0 ? least_ : most_;
    int64_t& inner = amount < 0 ? most_ : least_;
    outer += amount;
    auto outcome = co_await Settled(call);
    if (outcome.ok()) {
      inner += amount;
    } else if (outcome.error().from_callee()) {
      outer -= amount;
    }
    co_return std::move(outcome).value();
  }

  int64_t least() const { return least_; }
  int64_t most() const { return most_; }
  ::testing::AssertionResult Allows(int64_t sum) const {
    return ::testing::AssertionResult(least_ <= sum && sum <= most_)
           << "it is " << sum << ", and the calls add up to " << least_
           << (least_ == most_ ? "" : " to " + std::to_string(most_));
  }

 private:
  int64_t least_ = 0, most_ = 0;
};

class Scenario {
 public:
  // ---- Random choices. A failing run is simplified towards `least`, and the first of a list.
  virtual int64_t Number(int64_t least, int64_t most) = 0;  // Both are included.
  template <typename T = std::string>
  T OneOf(const std::vector<T>& values) {
    return values[Number(0, std::ssize(values) - 1)];
  }
  virtual std::string NewId() = 0;  // Returns another text each time.

  // ---- Refs. Any() and All() use the keys "k0", "k1" and so on.
  template <typename Interface>
  RefOf<Interface> Get(std::string_view key) {
    return Refer<Interface>(Origin(), key);
  }
  template <typename Interface>
  RefOf<Interface> Any() {
    return Get<Interface>(OneOf(Keys()));
  }
  template <typename Interface>
  std::vector<RefOf<Interface>> All() {
    std::vector<RefOf<Interface>> refs;
    for (const std::string& key : Keys()) refs.push_back(Get<Interface>(key));
    return refs;
  }
  // Asks for the stored state of an actor, as `troupe state` does.
  template <typename State>
  Task<typename State::Value> Saved(const AnyRef& actor) {
    return internal::AskForState<State>(client(), actor.id());
  }
  virtual Client& client() = 0;  // For transactions, topics, pools and observers.
  // Returns the oldest version of the program that a node runs now: 1 until all nodes have got the
  // first Fuzzer::UpdateTo(). Use it to call what only a later version can do.
  virtual size_t version() const = 0;

  // ---- What the test knows. All clients share it, and each run begins with none.
  template <typename T>
  T& model() {
    auto& kept = Model(typeid(T));
    if (kept == nullptr) kept = std::make_shared<T>();
    return *static_cast<T*>(kept.get());
  }
  // Returns the object that Fuzzer::Provide() has given to the actors of this run.
  template <typename T>
  T& Use() {
    return provided().Use<T>();
  }
  Bounds& bounds(const std::string& name = "") {
    return model<std::map<std::string, Bounds>>()[name];
  }

  // ---- Time
  virtual absl::Time Now() = 0;  // The wall clock of the nodes.
  virtual Task<void> Sleep(absl::Duration time) = 0;

 protected:
  ~Scenario() = default;
  virtual kj::Own<CallOrigin> Origin() = 0;
  virtual const Provided& provided() const = 0;
  virtual std::vector<std::string> Keys() const = 0;
  virtual std::shared_ptr<void>& Model(std::type_index type) = 0;
};

}  // namespace troupe::testing
