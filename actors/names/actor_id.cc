#include "troupe/actors/names/actor_id.h"

#include <bit>
#include <charconv>
#include <cstdio>
#include <cstring>

#include "troupe/actors/names/hash_input.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/runtime/printable.h"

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
  return text + ShownKey(key);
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

uint64_t PlacementHash(uint64_t type, std::string_view key) {
  const auto affinity = AffinityOf(key);
  if (affinity.empty()) return KeyHash(type, key);
  uint64_t hash = 0;
  const char* const end = affinity.data() + affinity.size();
  const bool literal = affinity.size() == 17 && affinity[0] == '@' &&
                       std::from_chars(affinity.data() + 1, end, hash, 16).ptr == end;
  return literal ? hash : KeyHash(0, affinity);
}

ShardId ShardOf(const ActorId& actor, uint32_t shards) {
  return static_cast<ShardId>(PlacementHash(actor) % shards);
}

std::string KeyWithHash(uint64_t hash) {
  char key[20];
  std::snprintf(key, sizeof key, "{@%016llx}", static_cast<unsigned long long>(hash));
  return key;
}

std::string KeyBeside(const ActorId& actor, std::string_view name) {
  const std::string affinity(AffinityOf(actor.key));
  if (!affinity.empty()) return "{" + affinity + "}/" + std::string(name);
  return KeyWithHash(ActorKeyHash(actor)) + "/" + actor.key + "/" + std::string(name);
}

}  // namespace troupe
