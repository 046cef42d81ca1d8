// ErrorFilter: tells the errors that a run of a Fuzzer may have from those that are findings.
//
// An error loses its C++ class when it leaves a coroutine, but keeps its message on its way through
// all callers. So the filter notes the class with which each message was first thrown.
//
// A thread can have one ErrorFilter at a time.
#pragma once

#include <map>
#include <set>
#include <string>

#include "troupe/runtime/caught_observer.h"
#include "troupe/testing/fuzzer.h"

namespace troupe::testing {

class ErrorFilter final : private troupe::internal::CaughtObserver {
 public:
  explicit ErrorFilter(const Script::AllowedErrors& allowed) : allowed_(allowed) {}

  // Notes an error that the test itself has caused, as by a fake.
  void Expect(const kj::Exception& error);
  // Returns true if the error is declared, allowed, or one that faults cause.
  bool Passes(const kj::Exception& error);

  // Returns the message with what is known of its class and place.
  std::string Describe(const kj::Exception& error) const;
  // Returns the lines of code with which a test can allow the error.
  std::string HowToAllow(const kj::Exception& error) const;

 private:
  void OnCaught(const kj::Exception& error) override;
  std::string OwnClassOf(const kj::Exception& error) const;

  const Script::AllowedErrors& allowed_;
  std::map<std::string, std::string> classes_;  // By message.
  // The messages that have passed. A declared one passes only where it is declared.
  std::set<std::string> passed_, declared_;
};

}  // namespace troupe::testing
