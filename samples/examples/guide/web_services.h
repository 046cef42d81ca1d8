// The examples of docs/guide/web-services.md: a request to a service, and a webhook.
#pragma once

#include "absl/strings/str_format.h"
#include "config.h"
#include "guide.troupe.h"
#include "troupe/fetch/fetch.h"

class DonationActor final : public Donation::Actor {
  Task<bool> Give(uint32_t cents) override {
    const troupe::WebRequest charge{
        .url = context().Use<ShopConfig>().payments + "/charges",
        .body = troupe::ToJson(Gift::Value{.payment = context().RandomId(), .cents = cents})};
    const troupe::WebAnswer answer = co_await Fetch(context(), charge);
    if (answer.status == 402) co_return false;
    if (answer.status >= 300) throw troupe::Error(absl::StrFormat("status %d", answer.status));
    state_.cents += cents;
    co_return true;
  }
};

class InboxActor final : public Inbox::Actor {
  Task<void> Notify(troupe::WebhookRequest request) override {
    ++state_.events;
    state_.latest = request.body;
    co_return;
  }
};
