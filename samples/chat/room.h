// RoomActor: keeps the last posts of a room, and publishes all that happens there.
#pragma once

#include <algorithm>
#include <string>

#include "chat.troupe.h"
#include "troupe/actors/who_calls.h"
#include "troupe/patterns/topic.h"
#include "troupe/presence/presence.h"

class RoomActor final : public Room::Actor, public troupe::WithPresence {
  static constexpr size_t kPostsKept = 100;  // page/index.html tells the users.

  Task<void> Say(std::string text, std::string id) override {
    if (text.find_first_not_of(" \t\r\n") == text.npos)
      throw Refused::Error({"The post is empty."});
    if (text.size() > 1500 || id.size() > 64) throw Refused::Error({"The post is too long."});
    const std::string who = troupe::WhoCalls(context()).user;
    auto& posts = state_.posts;
    const auto is_this = [&](const Post::Value& post) { return post.who == who && post.id == id; };
    if (!id.empty() && std::ranges::any_of(posts, is_this)) co_return;
    const uint32_t number = posts.empty() ? 1 : posts.back().number + 1;
    posts.push_back({number, who, text, id});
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
