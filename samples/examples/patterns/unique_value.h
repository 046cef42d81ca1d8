// The example of docs/patterns/unique-value.md: no two members have the same email address.
#pragma once

#include "patterns.troupe.h"

class MemberActor final : public Member::Actor {
  Task<void> SetEmail(std::string email) override {
    if (email == state_.email) co_return;
    if (!email.empty()) co_await context().Get<EmailIndex>(email).Claim(context().key());
    if (!state_.email.empty()) co_await context().Get<EmailIndex>(state_.email).Release();
    state_.email = email;
  }
};

class EmailIndexActor final : public EmailIndex::Actor {
  Task<void> Claim(std::string member) override {
    if (!state_.owner.empty()) throw EmailTaken::Error({.email = context().key()});
    state_.owner = member;
    co_return;
  }
  Task<void> Release() override {
    context().Erase();
    co_return;
  }
  Task<std::string> Owner() const override { co_return state_.owner; }
};
