// VaultFixture: a SocketFixture whose users may call the actors of vault.capnp.
#pragma once

#include <string>

#include "socket_fixture.h"
#include "vault.troupe.h"

namespace troupe {

class SocketVaultActor final : public Vault::Actor {
  Task<void> Put(uint32_t bytes) override {
    state_.contents.assign(bytes, 'x');
    co_return;
  }
  Task<void> Append(uint32_t bytes) override {
    state_.contents.append(bytes, 'x');
    co_return;
  }
  Task<void> Forward(std::string key, uint32_t bytes) override {
    context().Tell<Vault>(key).Append(bytes);
    co_return;
  }
  Task<void> Relay(std::string key, uint32_t bytes) override {
    const Vault::Ref other = context().Get<Vault>(key);
    co_await other.Count();
    co_await other.Append(bytes);
  }
  Task<uint64_t> Count() override { co_return ++state_.calls; }
  Task<uint64_t> Size() const override { co_return state_.contents.size(); }
  Task<void> Erase(std::string last_words) override {
    if (!last_words.empty()) co_await Say("", last_words);
    context().Erase();
  }
  Task<void> Say(std::string topic, std::string text) override {
    const auto say = [&](auto& all) { all.Said(text); };
    topic.empty() ? GetOwnTopic<Crier>(context()).Tell(say)
                  : GetTopic<Crier>(context(), topic).Tell(say);
    co_return;
  }
  Task<void> Open(uint16_t, Map<std::string, Keyholder::Value> keys) override {
    if (keys.size() > 1) throw Locked::Error({keys});
    state_.owner = keys.at("a");
    co_return;
  }
};

class VaultFixture : public SocketFixture {
 protected:
  VaultFixture() {
    registry_.Host<SocketVaultActor>();
    options_.users.allow = {"read Crier/{rooms}", "publish Crier.said/{rooms}"};
    options_.users.anonymous = {"Vault/*"};
  }

  // Calls a vault by HTTP. `path` is KEY/METHOD, and `json` has single quotes. Without a user, the
  // call comes from the machine `from` and has no token.
  std::string CallVault(const std::string& user, const std::string& path,
                        const std::string& json = "{}", const std::string& from = "phone") {
    PublicPeer peer = Connect("a", from);
    return peer.Ask(Post("/actors/Vault/" + path, absl::StrReplaceAll(json, {{"'", "\""}}),
                         user.empty() ? "" : As(Token(user))));
  }
};

}  // namespace troupe
