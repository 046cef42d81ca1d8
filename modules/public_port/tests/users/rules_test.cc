// Rules: keys belong to one user, and a mistake in a rule is reported.
#include "troupe/permissions/rules.h"

#include "club.h"
#include "troupe/patterns/topic.capnp.h"
#include "troupe/patterns/topics/named_key.h"

namespace troupe {
namespace {

using Texts = std::vector<std::string>;

absl::StatusOr<Rules> Parsed(const Texts& texts, Rules::Scope scope = Rules::Scope::kPublic) {
  using capnp::Schema;
  return Rules::Parse(texts,
                      {{Schema::from<Club>(), Schema::from<Till>(), Schema::from<schema::Topic>()},
                       {"$list", "$erase", "Blobs.get"}},
                      scope);
}

bool Reaches(const Texts& rules, const std::string& user, const std::string& key,
             Claims claims = {}) {
  return Parsed(rules).value().AllowsCall({capnp::typeId<Club>(), key}, "Club", "Club.note",
                                          {user, &claims});
}

TEST(Rules, ANameIsNeverAPattern) {
  for (const char* name : {"*", "a/b", "a.b", "a-b", "auth0|7", "a@b.c", "\\x61"}) {
    EXPECT_TRUE(Reaches({"Club/{user}"}, name, name)) << name;
    EXPECT_FALSE(Reaches({"Club/{user}"}, name, "a")) << name;
  }
  EXPECT_FALSE(Reaches({"Club/{user}"}, "", ""));
  EXPECT_FALSE(Reaches({"Club/{user}"}, "eve", "ann", {{"user", "ann"}}));
}

TEST(Rules, ANameReachesNoKeyThatTroupeMakes) {
  for (const std::string& key : {KeyBeside({1, "ann"}, "items"), PoolKey()})
    EXPECT_FALSE(Reaches({"Club/{user}"}, key, key));
  EXPECT_TRUE(Reaches({"Club/{{user}}/*"}, "ann", KeyBeside({1, "{ann}"}, "items")));
}

TEST(Rules, NoKeyHasTwoOwnersUnderAnyTwoPatterns) {
  Texts words = {""};
  for (size_t i = 0; words[i].size() < 4; ++i) {
    for (char c : {'a', '-', '/'}) words.push_back(words[i] + c);
  }
  const Texts patterns = {"{user}", "{user}-*", "{user}/*", "a{user}", "a-{user}/*", "{user}-a"};
  for (const auto& one : patterns) {
    for (const auto& other : patterns) {
      const Rules rules = *Parsed({"Club/" + one, "Club/" + other});
      for (const auto& key : words) {
        const auto owns = [&](const std::string& user) {
          return rules.Judge({.type = capnp::typeId<Club>(), .key = key}, {user}).allowed;
        };
        ASSERT_LE(std::ranges::count_if(words, owns), 1) << one << " " << other << " " << key;
      }
    }
  }
}

TEST(Rules, ClaimsNameKeysTenantsAndRoles) {
  const Claims claims = {
      {"rooms", "a"}, {"rooms", "b"}, {"https://x.y/org", "t"}, {"roles", "vip"}};
  EXPECT_TRUE(Reaches({"Club/{rooms}"}, "ann", "b", claims));
  EXPECT_FALSE(Reaches({"Club/{rooms}"}, "ann", "c", claims));
  EXPECT_TRUE(Reaches({"Club/{https://x.y/org}-{user}"}, "1-2", "t-1-2", claims));
  EXPECT_FALSE(Reaches({"Club/{https://x.y/org}/*"}, "ann", "t2/a", claims));
  EXPECT_TRUE(Reaches({"Club if {roles}=vip"}, "ann", "c", claims));
  EXPECT_FALSE(Reaches({"Club if {roles}=vip and {user}=bob"}, "ann", "c", claims));
}

TEST(Rules, CanNameAGroupWithASpaceOrABackslash) {
  const Claims claims = {{"groups", "Domain Admins"}, {"groups", R"(CORP\x12)"}};
  EXPECT_TRUE(Reaches({R"(Club if {groups}=Domain\x20Admins)"}, "ann", "c", claims));
  EXPECT_TRUE(Reaches({R"(Club if {groups}=CORP\x12)"}, "ann", "c", claims));
  EXPECT_FALSE(Reaches({"Club if {groups}=Domain"}, "ann", "c", claims));
}

TEST(Rules, AnAskedActorMayBeTheUsersOwnButNeverThatOfAnother) {
  const auto asked = [](const char* rule, const char* user) {
    const auto verdict = Parsed({rule})->Judge({.type = capnp::typeId<Club>(), .key = "k"}, {user});
    return verdict.allowed || verdict.questions.empty() ? "nobody" : verdict.questions[0].actor.key;
  };
  EXPECT_EQ(asked("Club if Club.isMember/{user}", "a/b"), "a/b");
  EXPECT_EQ(asked("Club/* if Club.isMember/of-{user}/*", "a"), "of-a/k");
  EXPECT_EQ(asked("Club/* if Club.isMember/of-{user}/*", "a/b"), "nobody");
  EXPECT_EQ(asked("Club if Club.isMember/{user}", ""), "nobody");
}

TEST(Rules, AClusterRuleForATopicKnowsItsNameLanguageAndVerb) {
  const Rules rules = *Parsed({"read Till/{user}"}, Rules::Scope::kCluster);
  const auto allows = [&](const char* method, const char* name, uint64_t language) {
    const ActorId topic{capnp::typeId<schema::Topic>(), NamedKey("topic", name, language)};
    return rules.AllowsCall(topic, "Topic", method, {"a@b"});
  };
  EXPECT_TRUE(allows("Topic.read", "a@b", capnp::typeId<Till>()));
  EXPECT_FALSE(allows("Topic.read", "a", capnp::typeId<Till>()));
  EXPECT_FALSE(allows("Topic.read", "a@b", capnp::typeId<Club>()));
  EXPECT_FALSE(allows("Topic.publish", "a@b", capnp::typeId<Till>()));
}

TEST(Rules, AMethodIsAllowedOnlyOnTheTypeThatTheRuleNames) {
  const auto allows = [](const char* rule, const char* method) {
    return Parsed({rule}, Rules::Scope::kCluster)
        ->AllowsCall({capnp::typeId<Club>(), "a"}, "Club", method, {});
  };
  EXPECT_TRUE(allows("Club.paid", "Till.paid"));
  EXPECT_FALSE(allows("Till.paid", "Till.paid"));
  EXPECT_FALSE(allows("Club.note", "Till.note"));
  EXPECT_FALSE(allows("Club", "Club.$erase"));
  EXPECT_TRUE(allows("Club.$erase/a", "Club.$erase"));
}

TEST(Rules, AClusterReportsUnknownNames) {
  const Texts texts = {"Clb", "Club.nte", "Club.$lst", "Blobs.gt", "Blobs", "Club.$list", "*"};
  EXPECT_EQ(Parsed(texts, Rules::Scope::kCluster)->unknown().size(), 4u);
}

TEST(Rules, AMistakeIsAnError) {
  const std::pair<const char*, const char*> mistakes[] = {
      {"*", "public rules must name each type"},
      {"Clb/*", "this program has no type Clb: correct the name, or add Know<>() for it"},
      {"Club.nte", "Club has no method nte"},
      {"Topic", "troupe's own types and methods cannot be public"},
      {"Club.cancelWorkflow", "cannot be public"},
      {"Club.$erase", "cannot be public"},
      {"Club/{user}*", "expected a separator such as / after {user}"},
      {"Club/{org}{user}", "expected a separator"},
      {"Club/{user", "expected a claim"},
      {"Club/*/a", "can only be the end"},
      {"Club/\\x2", "expected a byte"},
      {"Club/{user}.note", "the method comes before the key"},
      {"read Till.paid", "only calls and publish"},
      {"Club if Club.admit", "expected a $readOnly method"},
      {"Club if Club.isMember/{rooms}", "has no claims but {user}"},
      {"Club if {roles}", "expected a condition"},
      {"Club limit 5/min", "expected a rule to end like"},
      {"Club limit 0/minute", "expected a rule to end like"},
      {"Club limit 5/minute per user", "expected a rule to end like"},
      {"Club limit", "expected a rule to end like"},
      {"pass Club limit 5/minute", "only public rules to call, read, publish or join have a limit"},
      {"Club.*", "expected [read"},
      {"Club if", "expected [read"},
      {"", "expected [read"}};
  for (const auto& [rule, error] : mistakes)
    EXPECT_THAT(Parsed({rule}).status().ToString(), HasSubstr(error)) << rule;
}

}  // namespace
}  // namespace troupe
