#include "troupe/actors/names/actor_id.h"

#include <bit>
#include <cstdio>
#include <cstring>

#include "troupe/actors/names/hash_input.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"

namespace troupe {

std::string ActorId::ToString() const {
  char type_text[17];
  std::snprintf(type_text, sizeof type_text, "%016llx", static_cast<unsigned long long>(type));
  return ToString(type_text);
}

std::string ActorId::ToString(std::string_view type_name) const {
  std::string text(type_name);
  text += '/';
  if (auto observer = ObserverKey::Decode(key)) return text + observer->ToString();
  if (NumberOfPoolKey(key)) return text + "pool";
  for (unsigned char c : key) {
    if (c > 0x20 && c < 0x7f && c != '\\') {
      text += static_cast<char>(c);
    } else {
      char escaped[5];
      std::snprintf(escaped, sizeof escaped, "\\x%02x", c);
      text += escaped;
    }
  }
  return text;
}

uint64_t SipHash24(uint64_t k0, uint64_t k1, std::span<const unsigned char> bytes) {
  return HashInput(k0, k1).Hash({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
}

std::string_view AffinityOf(std::string_view key) {
  const size_t open = key.find('{');
  if (open == std::string_view::npos) return {};
  const size_t close = key.find('}', open);
  return close == std::string_view::npos ? std::string_view()
                                         : key.substr(open + 1, close - open - 1);
}

namespace {

[[gnu::flatten]] uint64_t KeyHash(uint64_t type, std::string_view key) {
  constexpr uint64_t kKey0 = 0x61206570756f7274;  // The text "troupe a".
  constexpr uint64_t kKey1 = 0x79656b20726f7463;  // The text "ctor key".
  return HashInput(kKey0, kKey1).Add(type).Hash(key);
}

}  // namespace

uint64_t ActorKeyHash(const ActorId& actor) { return KeyHash(actor.type, actor.key); }

ShardId ShardOf(const ActorId& actor, uint32_t shards) {
  const auto affinity = AffinityOf(actor.key);
  const uint64_t hash = affinity.empty() ? ActorKeyHash(actor) : KeyHash(0, affinity);
  return static_cast<ShardId>(hash % shards);
}

std::string KeyBeside(const ActorId& actor, uint32_t shards, std::string_view name) {
  const auto affinity = AffinityOf(actor.key);
  auto key = [&](std::string_view braced, std::string_view owner) {
    return "{" + std::string(braced) + "}/" + std::string(owner) + std::string(name);
  };
  if (!affinity.empty()) return key(affinity, "");
  const ShardId shard = ShardOf(actor, shards);
  // Find a number whose hash leads to `shard`. This takes about as many tries as there are shards.
  uint64_t number = 0;
  while (KeyHash(0, std::to_string(number)) % shards != shard) ++number;
  return key(std::to_string(number), actor.key + "/");
}

}  // namespace troupe
