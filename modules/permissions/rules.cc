#include "troupe/permissions/rules.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/names/child_key.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/registry.h"
#include "troupe/patterns/group.capnp.h"
#include "troupe/patterns/topic.capnp.h"
#include "troupe/patterns/topics/named_key.h"

namespace troupe {
namespace {

std::string_view WithoutInterface(std::string_view method) {
  return method.substr(method.find('.') + 1);
}

bool Covers(const Rule& rule, const Rules::Request& request) {
  if (rule.verb != request.verb) return false;
  if (rule.type_name == "*") return true;
  if (rule.type != 0 ? rule.type != request.type : rule.type_name != request.type_name)
    return false;
  const std::string_view method = WithoutInterface(request.method);
  if (rule.method.empty()) return !request.by_name_only && !method.starts_with('$');
  return rule.method == request.method || rule.method == method;
}

std::optional<Verb> VerbOfTopic(std::string_view method) {
  if (method == "publish") return Verb::kPublish;
  for (const char* reads : {"subscribe", "unsubscribe", "look", "read"}) {
    if (method == reads) return Verb::kRead;
  }
  return std::nullopt;
}

}  // namespace

RuleNames RuleNames::Of(const Registry& registry, std::vector<std::string> others) {
  RuleNames out{{}, std::move(others)};
  for (const auto& [id, type] : registry.types()) out.types.push_back(type.interface);
  for (const auto& [id, language] : registry.languages()) out.types.push_back(language);
  return out;
}

std::string NameInRules(capnp::InterfaceSchema::Method method) {
  return absl::StrCat(method.getContainingInterface().getShortDisplayName().cStr(), ".",
                      method.getProto().getName().cStr());
}

bool IsPlainKey(std::string_view key) {
  return !IsObserverKey(key) && !IsPoolKey(key) && !IsChildKey(key);
}

Rules::Verdict Rules::Judge(const Request& request, const Subject& who) const {
  const auto has = [&who](const auto& claim) { return who.Has(claim.first, claim.second); };
  Verdict out;
  for (const Rule& rule : rules_) {
    if (!Covers(rule, request) || !std::ranges::all_of(rule.needs, has)) continue;
    if (!rule.key && !rule.question) return {true};
    if (!request.key || !IsPlainKey(*request.key)) continue;
    const auto rest = rule.key ? rule.key->Match(*request.key, who) : request.key;
    if (!rest) continue;
    if (!rule.question) return {true};
    std::string key =
        rule.question->key ? rule.question->key->With(*rest) : std::string(*request.key);
    if (IsPlainKey(key))
      out.questions.push_back({{rule.question->type, std::move(key)}, rule.question->method});
  }
  return out;
}

bool Rules::Names(const Request& request) const {
  return std::ranges::any_of(rules_, [&](const Rule& rule) { return Covers(rule, request); });
}

bool Rules::AllowsAny(uint64_t type, std::string_view type_name,
                      std::optional<std::string_view> key, const Subject& who) const {
  return std::ranges::any_of(rules_, [&](const Rule& rule) {
    const Request request{key ? Verb::kCall : rule.verb, type, type_name, rule.method, key};
    return Covers(rule, request) && (!key || Judge(request, who).allowed);
  });
}

bool Rules::AllowsCall(const ActorId& actor, std::string_view type_name, std::string_view method,
                       const Subject& who) const {
  Request call{Verb::kCall, actor.type, type_name, method, actor.key};
  const bool is_topic = actor.type == capnp::typeId<schema::Topic>();
  if (is_topic || actor.type == capnp::typeId<schema::Group>()) call.key = NameInKey(actor.key);
  if (Judge(call, who).allowed) return true;
  const auto verb = VerbOfTopic(WithoutInterface(method));
  uint64_t language = 0;
  return is_topic && verb && call.key != actor.key &&
         absl::SimpleHexAtoi(actor.key.substr(call.key->size() + 1), &language) &&
         Judge({.verb = *verb, .type = language, .key = call.key}, who).allowed;
}

}  // namespace troupe
