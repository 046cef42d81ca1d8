// CallOutcome: how a call has ended: with results, with an error, or by being sent back.
//
// A plain value with one owner, which may go to another thread. Nearly all calls end with results,
// so the other two cases, which take hundreds of bytes, are behind a pointer.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "absl/time/time.h"
#include "kj/exception.h"
#include "troupe/rpc/payload.h"

namespace troupe {

// The answer that makes a caller send its call again, for example to another primary.
struct Moved {
  uint64_t map_version = 0;
  std::string text;
  absl::Duration come_back_in = absl::ZeroDuration();  // Not zero if the worker is overloaded.
  bool may_have_run = false;
};

class CallOutcome {
 public:
  CallOutcome() = default;  // Empty results.
  CallOutcome(Payload results) : results_(std::move(results)) {}
  CallOutcome(kj::Exception error);
  CallOutcome(Moved moved);

  // Exactly one of these three is not null.
  Payload* results() { return other_ == nullptr ? &results_ : nullptr; }
  kj::Exception* error() { return std::get_if<kj::Exception>(other_.get()); }
  Moved* moved() { return std::get_if<Moved>(other_.get()); }

  const Payload* results() const { return other_ == nullptr ? &results_ : nullptr; }
  const kj::Exception* error() const { return std::get_if<kj::Exception>(other_.get()); }
  const Moved* moved() const { return std::get_if<Moved>(other_.get()); }

 private:
  using Other = std::variant<kj::Exception, Moved>;
  struct Delete {  // Not inline, or its code would be wherever an outcome is destroyed.
    void operator()(Other* other) const;
  };

  Payload results_;
  std::unique_ptr<Other, Delete> other_;
};

}  // namespace troupe
