// KioskActor: pays its orders at a service outside the cluster.
#pragma once

#include <string>

#include "absl/strings/str_cat.h"
#include "kiosk.troupe.h"
#include "troupe/fetch/fetch.h"
#include "troupe/runtime/fail.h"

namespace troupe {

class KioskActor final : public Kiosk::Actor {
  Task<std::string> Buy(std::string order, std::string url) override {
    auto sent = Fetch(context(), {.url = url, .body = order, .timeout = absl::Seconds(25)});
    auto answer = co_await sent;
    if (answer.status != 200) throw troupe::Error(absl::StrCat("status ", answer.status));
    ++paid_;
    co_return answer.body;
  }
  Task<void> Notify(troupe::WebhookRequest request) override {
    notes_ += request.Header("X-Signature").value_or("") + request.body;
    co_return;
  }
  Task<Kiosk::LookReply> Look() const override { co_return Kiosk::LookReply{paid_, notes_}; }

  Task<Kiosk::Ref> Other(std::string key) override {
    if (key == "closed") co_await Fail("that kiosk is closed");
    co_return context().Get<Kiosk>(key);
  }

  void Save(KioskState::Builder out) const override {
    out.setPaid(paid_);
    out.setNotes(notes_);
  }
  void Load(KioskState::Reader in) override {
    paid_ = in.getPaid();
    notes_ = in.getNotes().cStr();
  }

  uint64_t paid_ = 0;
  std::string notes_;
};

}  // namespace troupe
