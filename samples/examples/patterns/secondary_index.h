// The example of docs/patterns/secondary-index.md: members are found by their city and their email.
#pragma once

#include <ranges>

#include "patterns.troupe.h"
#include "troupe/state_map/state_map.h"

class MemberActor final : public Member::Actor {
  Task<void> MoveTo(std::string city) override {
    if (!state_.city.empty()) context().Tell<CityIndex>(state_.city).Remove(context().key());
    if (!city.empty()) context().Tell<CityIndex>(city).Add(context().key());
    state_.city = city;
    co_return;
  }
  Task<void> SetEmail(std::string email) override {
    if (email == state_.email) co_return;
    if (!email.empty()) co_await context().Get<EmailIndex>(email).Claim(context().key());
    if (!state_.email.empty()) co_await context().Get<EmailIndex>(state_.email).Release();
    state_.email = email;
  }
};

class CityIndexActor final : public CityIndex::Actor {
  Task<void> Add(std::string member) override {
    members_.Put(member, true);
    co_return;
  }
  Task<void> Remove(std::string member) override {
    members_.Erase(member);
    co_return;
  }
  Task<std::vector<std::string>> List(std::string after) const override {
    std::vector<std::string> page;
    for (const auto& entry : members_.From(after) | std::views::take(100))
      if (entry.key != after) page.push_back(entry.key);
    co_return page;
  }

  troupe::StateMap<std::string, bool> members_{*this, "members"};  // Only the keys matter.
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
