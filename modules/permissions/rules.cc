#include "troupe/permissions/rules.h"

#include <algorithm>
#include <map>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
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
  if (rule.type_name == "*") return !NeedsItsOwnRule(request.method);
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

// The ids of troupe's own schema files that have interfaces. A test keeps the list complete.
constexpr uint64_t kOwnSchemaFiles[] = {
    0xa73a01200328bae3,  // bag.capnp
    0xf2b85c07d91e4a63,  // ban_list.capnp
    0xd3a94be07c51f826,  // files.capnp
    0xc47d20b9e6a1f358,  // jobs.capnp
    0x9b3e71c5d08a46f2,  // team.capnp
    0xb60d1a94c7f3e825,  // group.capnp
    0xc94e7f1ab2036d58,  // topic.capnp
    0xe5c1b7a94d3f6082,  // workflows.capnp
};
constexpr uint64_t kReadOnlyAnnotation = 0xc0f8a7b2d3e41596;  // As in troupe.capnp.

using SchemaMethod = capnp::InterfaceSchema::Method;

bool IsOwnInterface(capnp::InterfaceSchema type) {
  return std::ranges::count(kOwnSchemaFiles, type.getProto().getScopeId()) > 0;
}

// The type's own method hides an inherited one.
std::optional<SchemaMethod> MethodNamed(capnp::InterfaceSchema type, const std::string& name) {
  KJ_IF_MAYBE (method, type.findMethodByName(name.c_str())) return *method;
  return std::nullopt;
}

bool CanBeAsked(SchemaMethod method) {
  bool fits = false;
  for (auto note : method.getProto().getAnnotations()) fits |= note.getId() == kReadOnlyAnnotation;
  for (auto param : method.getParamType().getFields()) {
    const auto name = param.getProto().getName();
    fits &= param.getType().isText() && (name == "user" || name == "key");
  }
  const auto results = method.getResultType().getFields();
  return fits && results.size() == 1 && results[0].getType().isBool();
}

// Reads one rule. Notes its first mistake, and goes on.
class RuleReader {
 public:
  RuleReader(const RuleNames& names, Rules::Scope scope, const std::string& text)
      : names_(names), is_public_(scope == Rules::Scope::kPublic) {
    std::vector<std::string> words = absl::StrSplit(text, ' ', absl::SkipEmpty());
    if (const auto limit = std::ranges::find(words, "limit"); limit != words.end()) {
      ReadLimit({limit + 1, words.end()}, text);
      words.erase(limit, words.end());
    }
    size_t at = words.size() > 1 && ReadVerb(words[0]) ? 1 : 0;
    ReadTarget(words.empty() ? "" : words[at++]);
    for (const char* joint = "if"; at < words.size(); at += 2, joint = "and") {
      if (Expect(words[at] == joint && at + 1 < words.size(), kForm)) ReadCondition(words[at + 1]);
    }
    Expect(!rule.limit || (is_public_ && rule.verb != Verb::kPass),
           "only public rules to call, read, publish or join have a limit");
    if (!is_public_) CheckForCluster();
  }

  Rule rule;
  std::string mistake, unknown;

 private:
  static constexpr char kForm[] =
      "expected [read|history|publish|join|pass] TYPE[.METHOD][/KEY] [if CONDITION] "
      "[limit COUNT/PERIOD]";

  struct Target {
    std::string type_name, method_name;
    uint64_t id = 0;
    std::optional<capnp::InterfaceSchema> type;
    std::optional<SchemaMethod> method;
    std::optional<KeyPattern> key;
  };

  bool Expect(bool holds, const std::string& otherwise) {
    if (!holds && mistake.empty()) mistake = otherwise;
    return holds;
  }

  bool ReadVerb(const std::string& word) {
    const std::map<std::string, Verb> verbs = {{"read", Verb::kRead},
                                               {"history", Verb::kHistory},
                                               {"publish", Verb::kPublish},
                                               {"join", Verb::kJoin},
                                               {"pass", Verb::kPass}};
    if (verbs.contains(word)) rule.verb = verbs.at(word);
    return rule.verb != Verb::kCall;
  }

  void ReadTarget(const std::string& word) {
    if (word == "*" && rule.verb == Verb::kCall) {
      Expect(!is_public_, "public rules must name each type");
      rule.type_name = word;
      return;
    }
    const Target target = Find(word);
    rule.type = target.id;
    rule.type_name = target.type ? target.type->getShortDisplayName().cStr() : target.type_name;
    rule.method = target.method ? NameInRules(*target.method) : target.method_name;
    rule.key = target.key;
    Expect(rule.method.empty() || rule.verb == Verb::kCall || rule.verb == Verb::kPublish,
           "only calls and publish take a method");
    Expect(!rule.key || rule.method != "$list", "a query has no key");
  }

  void ReadCondition(const std::string& word) {
    if (const size_t end = word.find("}="); word[0] == '{') {
      if (Expect(end != word.npos && end > 1 && end + 2 < word.size(),
                 "expected a condition such as {roles}=admin")) {
        // Any other backslash is meant as it is, as in the group CORP\admins.
        rule.needs.emplace(word.substr(1, end - 1),
                           absl::StrReplaceAll(word.substr(end + 2), {{"\\x20", " "}}));
      }
      return;
    }
    const Target asked = Find(word);
    Expect(!rule.question, "a rule can ask only one actor");
    // Another claim may be a list, and each of its items would cost a call.
    for (const std::string& claim : asked.key ? asked.key->claims() : std::vector<std::string>())
      Expect(claim == "user", "the key of an asked actor has no claims but {user}");
    if (Expect(asked.method && CanBeAsked(*asked.method),
               "expected a $readOnly method that returns one Bool, and takes at most the texts "
               "`user` and `key`"))
      rule.question = Rule::Question{asked.id, *asked.method, asked.key};
  }

  void ReadLimit(const std::vector<std::string>& words, const std::string& text) {
    const std::map<std::string, absl::Duration> periods = {{"second", absl::Seconds(1)},
                                                           {"minute", absl::Minutes(1)},
                                                           {"hour", absl::Hours(1)},
                                                           {"day", absl::Hours(24)}};
    const std::pair<std::string, std::string> rate =
        absl::StrSplit(words.empty() ? "" : words[0], absl::MaxSplits('/', 1));
    const bool per_address = words.size() == 3 && words[1] == "per" && words[2] == "address";
    uint32_t count = 0;
    if (Expect(absl::SimpleAtoi(rate.first, &count) && count > 0 && periods.contains(rate.second) &&
                   (words.size() == 1 || per_address),
               "expected a rule to end like `limit 5/minute` or `limit 5/minute per address`, with "
               "second, minute, hour or day"))
      rule.limit = Rule::Limit{count, periods.at(rate.second), per_address, text};
  }

  void CheckForCluster() {
    Expect(rule.verb != Verb::kJoin && rule.verb != Verb::kPass && rule.verb != Verb::kHistory &&
               !rule.question && rule.needs.empty() &&
               (rule.verb != Verb::kPublish || rule.method.empty()),
           "only public rules have join, pass, history, if, and publish with a method");
    if (!rule.key) return;
    for (const std::string& claim : rule.key->claims())
      Expect(claim == "user", "a principal has no claims but {user}, which is its name");
  }

  Target Find(const std::string& word) {
    const size_t slash = word.find('/');
    const std::string name = word.substr(0, slash);
    const size_t dot = name.find('.');
    Expect(
        !name.empty() && dot != 0 && !name.ends_with('.') && name.find_first_of("*{}") == name.npos,
        kForm);
    Target out;
    out.type_name = name.substr(0, dot);
    if (dot != name.npos) out.method_name = name.substr(dot + 1);
    FindType(out);
    if (out.type) out.method = MethodNamed(*out.type, out.method_name);
    CheckNames(out, name);
    if (slash != word.npos) ReadKey(out, word.substr(slash + 1));
    return out;
  }

  void FindType(Target& out) {
    if (out.type_name.starts_with("@0x"))
      Expect(absl::SimpleHexAtoi(out.type_name.substr(3), &out.id), kForm);
    for (const capnp::InterfaceSchema& type : names_.types) {
      const uint64_t id = type.getProto().getId();
      if (id != out.id && out.type_name != type.getShortDisplayName().cStr()) continue;
      Expect(!out.type || id == out.id,
             absl::StrFormat("names two types, @0x%016x and @0x%016x: write the id of one of them "
                             "instead of the name",
                             out.id, id));
      out.id = id;
      out.type = type;
    }
  }

  void CheckNames(const Target& target, const std::string& name) {
    const bool is_own =
        (target.type && IsOwnInterface(*target.type)) ||
        (target.method && IsOwnInterface(target.method->getContainingInterface())) ||
        target.method_name.starts_with('$');
    Expect(!is_public_ || !is_own, "troupe's own types and methods cannot be public");
    const auto is_it = [&](const std::string& other) {
      return other == name || other.starts_with(name + ".") ||
             (target.type && other == target.method_name);
    };
    if (std::ranges::any_of(names_.others, is_it)) return;
    if (!target.type) {
      unknown = absl::StrCat("this program has no type ", target.type_name,
                             ": correct the name, or add Know<>() for it");
    } else if (!target.method && !target.method_name.empty()) {
      unknown = absl::StrCat(target.type_name, " has no method ", target.method_name);
    }
    Expect(!is_public_ || unknown.empty(), unknown);
  }

  void ReadKey(Target& out, const std::string& text) {
    const size_t last = text.find_last_of("./");
    Expect(!out.type || out.method || last == text.npos ||
               !MethodNamed(*out.type, text.substr(last + 1)),
           "the method comes before the key; if the key is meant, write its last letter as \\xNN");
    auto key = KeyPattern::Parse(text);
    if (Expect(key.ok(), std::string(key.status().message()))) out.key = *std::move(key);
  }

  const RuleNames& names_;
  const bool is_public_;
};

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
    auto key =
        rule.question->key ? rule.question->key->KeyFor(who, *rest) : std::string(*request.key);
    if (key && IsPlainKey(*key))
      out.questions.push_back({{rule.question->type, *std::move(key)}, rule.question->method});
  }
  return out;
}

std::vector<const Rule::Limit*> Rules::LimitsOn(const Request& request, const Subject& who) const {
  const auto has = [&who](const auto& claim) { return who.Has(claim.first, claim.second); };
  std::vector<const Rule::Limit*> out;
  for (const Rule& rule : rules_) {
    if (!rule.limit || !Covers(rule, request) || !std::ranges::all_of(rule.needs, has)) continue;
    if (!rule.key || (request.key && rule.key->Match(*request.key, who)))
      out.push_back(&*rule.limit);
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

// ---- Rules::Parse(): reads the texts of rules, and looks up their names.

absl::StatusOr<Rules> Rules::Parse(const std::vector<std::string>& texts, const RuleNames& names,
                                   Scope scope) {
  Rules out;
  for (const std::string& text : texts) {
    RuleReader read(names, scope, text);
    const std::string place = absl::StrCat("rule \"", text, "\": ");
    if (!read.mistake.empty()) return absl::InvalidArgumentError(place + read.mistake);
    if (!read.unknown.empty()) out.unknown_.push_back(place + read.unknown);
    out.has_limits_ |= read.rule.limit.has_value();
    out.rules_.push_back(std::move(read.rule));
  }
  for (Rule& rule : out.rules_) {
    if (!rule.key || rule.key->claims().empty()) continue;
    for (const Rule& other : out.rules_) {
      if (other.key && other.type_name == rule.type_name) rule.key->YieldTo(*other.key);
    }
  }
  return out;
}

}  // namespace troupe
