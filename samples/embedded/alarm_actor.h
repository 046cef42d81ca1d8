// AlarmActor: a counter that sends a mail when it passes a limit. The program provides the limit
// and the way to send mail: see alarm.cc, and ../tests/alarm_test.cc for a test with a fake.
#pragma once

#include <string>

#include "counter.troupe.h"
#include "troupe/actors/declarations.h"
#include "troupe/actors/program_flags.h"

struct Config {
  uint64_t limit = 100;
  std::string mailbox;

  void AddFlags(troupe::ProgramFlags& flags) {
    flags.Add("limit", limit, "A counter that passes this value sends a mail.");
    flags.Add("mailbox", mailbox, "The file to which mails are appended.").Required();
  }
};

class Mailer {
 public:
  virtual ~Mailer() = default;
  virtual void Send(const std::string& text) = 0;  // May block. Several threads call it at once.
};

class AlarmActor final : public Counter::Actor {
 public:
  static void Declare(troupe::Declarations& declare) { declare.Uses<Config, Mailer>(); }

  Task<uint64_t> Add(uint64_t by) override {
    const uint64_t limit = context().Use<Config>().limit;
    if (state_.value <= limit && state_.value + by > limit) {
      Mailer& mailer = context().Use<Mailer>();
      const std::string text = context().key() + " has passed its limit";
      auto sent = context().Offload([&mailer, text] { mailer.Send(text); });
      co_await sent;
    }
    co_return state_.value += by;
  }
  Task<uint64_t> Value() const override { co_return state_.value; }
};
