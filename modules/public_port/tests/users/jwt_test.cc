// VerifyJwt() accepts the tokens of providers, and no forged ones.
#include "troupe/public_port/users/jwt.h"

#include <cstdio>

#include "absl/strings/escaping.h"
#include "absl/strings/str_split.h"
#include "club.h"

namespace troupe {
namespace {

std::string OutcomeOf(const std::string& token, const absl::StatusOr<JwtKeys>& keys,
                      const JwtOptions& options = {.issuer = "issuer", .audience = "shop"}) {
  if (!keys.ok()) return keys.status().ToString();
  const auto user = VerifyJwt(token, *keys, options, absl::FromUnixSeconds(1000));
  if (!user.ok()) return user.status().ToString();
  std::string out = "user " + user->name;
  for (const auto& [name, value] : user->claims) out += " " + name + "=" + value;
  return out;
}

TEST(Jwt, JudgesTheTokensOfAnotherLibrary) {
  std::string text;
  std::FILE* const script = popen("node '" MAKE_TOKENS "'", "r");
  for (int c; (c = std::fgetc(script)) != EOF;) text += static_cast<char>(c);
  const int status = pclose(script);
  if (WEXITSTATUS(status) == 127) GTEST_SKIP() << "there is no Node.js";
  ASSERT_EQ(status, 0);
  for (const auto line : absl::StrSplit(text, '\n', absl::SkipEmpty())) {
    const std::vector<std::string> fields = absl::StrSplit(line, '\t');
    std::string keys;
    ASSERT_TRUE(absl::Base64Unescape(fields.at(1), &keys));
    EXPECT_THAT(OutcomeOf(fields.at(2), ParseJwtKeys(keys, KeyForm::kFile)),
                HasSubstr(fields.at(3)))
        << fields[0];
  }
}

TEST(Jwt, AcceptsWhatSignTokenMakesWithAnyOfItsSecrets) {
  const JwtOptions options{.secret = std::string(32, 's'), .issuer = "issuer", .audience = "shop"};
  const User user{"ä\"", {{"a", "1"}, {"a", "2"}, {"sub", "eve"}}, absl::FromUnixSeconds(2000)};
  const auto keys =
      ParseJwtKeys(std::string(32, 'n') + "\r\n" + options.secret + "\n", KeyForm::kSecretLines);
  EXPECT_EQ(OutcomeOf(SignToken(user, options), keys), "user ä\" a=1 a=2 sub=ä\"");
  EXPECT_THAT(OutcomeOf(SignToken(user, options), keys, {}), HasSubstr("no audience is set"));
  EXPECT_ANY_THROW(SignToken({"ann"}, options));
  EXPECT_ANY_THROW(SignToken({"ann\xff", {}, user.expires}, options));
}

TEST(Jwt, AFileOfSecretsMeansOneThingOrIsRefused) {
  const std::string secret = "a#b" + std::string(32, 's');
  const std::string comment = "# The secret for the tokens of the shop.";
  const auto outcome = [](const std::string& file, const std::string& signed_with) {
    const JwtOptions options{.secret = signed_with, .issuer = "issuer", .audience = "shop"};
    return OutcomeOf(SignToken({"ann", {}, absl::FromUnixSeconds(2000)}, options),
                     ParseJwtKeys(file, KeyForm::kSecretLines));
  };
  const std::string banner(40, '#');
  const std::string saved = "\xef\xbb\xbf" + secret + "\r\n \r\n" + comment + "\r" + banner;
  EXPECT_THAT(outcome(saved, secret), HasSubstr("user ann"));
  EXPECT_THAT(outcome(saved, comment), HasSubstr("signature"));
  EXPECT_THAT(outcome(saved, banner), HasSubstr("signature"));
  for (const std::string& line : {secret + " ", "\t" + secret, secret + " # old", "#" + secret,
                                  secret + std::string(1, '\0')})
    EXPECT_THAT(outcome("\n" + line, secret), HasSubstr("line 2 is ambiguous")) << line;
}

TEST(Jwt, NothingPublicOrShortCountsAsASecret) {
  const std::string text(64, 'A');
  EXPECT_FALSE(ParseJwtKeys(text, KeyForm::kFile).ok());
  EXPECT_FALSE(ParseJwtKeys(R"({"kty":"oct","k":")" + text + "\"}", KeyForm::kPublished).ok());
  EXPECT_FALSE(ParseJwtKeys("-----BEGIN PUBLIC KEY-----\n" + text, KeyForm::kSecret).ok());
  EXPECT_FALSE(ParseJwtKeys("\n", KeyForm::kSecretLines).ok());
  EXPECT_THAT(OutcomeOf("", ParseJwtKeys("pass", KeyForm::kSecret)),
              HasSubstr("a secret has 4 bytes, expected at least 32"));
}

}  // namespace
}  // namespace troupe
