// RoomActor: keeps the last posts of a room, and publishes all that happens there.
#pragma once

#include <string>

#include "chat.troupe.h"
#include "troupe/actors/who_calls.h"
#include "troupe/patterns/topic.h"
#include "troupe/presence/presence.h"

class RoomActor final : public Room::Actor, public troupe::WithPresence {
  static constexpr size_t kPostsKept = 100;

  Task<void> Say(std::string text) override {
    if (text.empty() || text.size() > 1500) throw Refused::Error({"A post has 1 to 1500 bytes."});
    auto& posts = state_.posts;
    const uint32_t number = posts.empty() ? 1 : posts.back().number + 1;
    posts.push_back({number, troupe::WhoCalls(context()).user, text});
    if (posts.size() > kPostsKept) posts.erase(posts.begin());
    Events().Tell([&](auto& all) { all.Posted(posts.back()); });
    co_return;
  }
  Task<RoomView::Value> Look() const override {
    const auto& users = troupe::PresentUsers(context());
    co_return {state_.posts, {users.begin(), users.end()}};
  }

  Task<void> OnJoin(std::string user) override {
    Events().Tell([&](auto& all) { all.Joined(user); });
    co_return;
  }
  Task<void> OnLeave(std::string user) override {
    Events().Tell([&](auto& all) { all.Left(user); });
    co_return;
  }

  troupe::OwnTopic<RoomEvents> Events() { return troupe::GetOwnTopic<RoomEvents>(context()); }
};
