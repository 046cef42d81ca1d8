// FakeProvider: lets a function stand in for a web service that treats idempotency keys as payment
// providers do. See Harness::FakeProvider().
//
// Single-threaded, like the simulation.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "absl/time/time.h"
#include "troupe/fetch/web_request.h"
#include "troupe/runtime/task.h"

namespace troupe {
class Host;
}

namespace troupe::testing {

struct Watch;

struct ProviderOptions {
  // The work of a request is done so long after it has arrived, even if its sender dies. Meanwhile,
  // another request with its key gets 409.
  absl::Duration takes = absl::Seconds(1);
  // For so long, that key then gets the same answer, also if that was an error.
  absl::Duration keeps_keys = absl::Hours(24);
  bool loses_first_answers = true;  // The connection of each first attempt with a key breaks.
};

class FakeProvider {
 public:
  explicit FakeProvider(ProviderOptions options) : options_(options) {}

  // Watch::web does the work. `watch` outlives this object.
  Task<WebAnswer> Answer(Watch& watch, Host& host, WebRequest request);

 private:
  struct Work;

  const ProviderOptions options_;
  std::map<std::string, std::shared_ptr<Work>> keys_;  // By origin and key.
};

}  // namespace troupe::testing
