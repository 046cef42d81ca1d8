// Tests of what a service gets for a WebRequest, and of the requests that are refused.
#include "troupe/fetch/request_head.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/version.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

std::string HeadOf(const WebRequest& request) {
  const auto head = RequestHead::Of(request);
  if (!head.ok()) return head.status().ToString();
  std::string text = absl::StrCat(head->method, " ", head->url.target, " HTTP/1.1\r\n");
  for (const auto& [name, value] : head->headers) absl::StrAppend(&text, name, ": ", value, "\r\n");
  return text + "\r\n";
}

TEST(RequestHead, ChangesOnlyWhatHttpCannotCarry) {
  EXPECT_THAT(HeadOf({"HTTP://h"}), StartsWith("GET / "));
  EXPECT_THAT(HeadOf({"http://h?a=/b#c"}), StartsWith("GET /?a=/b "));
  EXPECT_THAT(HeadOf({"http://h/\xC3\xA4"}), StartsWith("GET /%C3%A4 "));
  EXPECT_EQ(PercentEncode(std::string("a b/~\0\xFF", 7)), "a%20b%2F~%00%FF");
}

TEST(RequestHead, HasAUserAgentAndTheCredentialsOfTheUrl) {
  EXPECT_EQ(HeadOf({.url = "https://ann:se%2Fcret%21@[::1]:8443/x", .method = "PUT"}),
            absl::StrCat("PUT /x HTTP/1.1\r\nHost: [::1]:8443\r\nUser-Agent: troupe/", kVersion,
                         "\r\nAccept: */*\r\nAuthorization: Basic YW5uOnNlL2NyZXQh\r\n"
                         "Content-Type: application/json\r\n\r\n"));
  EXPECT_THAT(HeadOf({"https://h:443"}), AllOf(HasSubstr("Host: h\r"), Not(HasSubstr("Content"))));
  EXPECT_THAT(HeadOf({.url = "http://h", .body = "abc", .method = "GET", .content_type = ""}),
              Not(HasSubstr("Content-Type")));
}

TEST(RequestHead, TakesTheCallersHeadersInPlaceOfItsOwn) {
  const WebHeaders headers = {
      {"host", "other"},       {"user-agent", "shop"},  {"accept", "a/b"}, {"authorization", "me"},
      {"content-type", "c/d"}, {"content-length", "1"}, {"X-Tag", "1"},    {"X-Tag", "2"}};
  std::string expected = "POST / HTTP/1.1\r\n";
  for (const auto& [name, value] : headers) expected += name + ": " + value + "\r\n";
  EXPECT_EQ(HeadOf({.url = "http://ann:pw@h", .body = "x", .headers = headers}), expected + "\r\n");
}

TEST(RequestHead, RefusesWhatCouldInjectAHeaderAndQuotesNoSecret) {
  const std::string url = "http://ann:SECRET@h/SECRET?key=SECRET";
  const std::pair<WebRequest, const char*> table[] = {
      {{"ftp://h/SECRET"}, "does not begin with http:// or https://"},
      {{"ann:SECRET@h"}, "does not begin with"},
      {{"http://h/SECRET HTTP/1.1\r\nA: b"}, "has a space or a control character at offset 15"},
      {{std::string("http://h/SECRET\0", 16)}, "control character"},
      {{"http:///SECRET"}, "has no host name"},
      {{"http://[::1/SECRET"}, "has no host name"},
      {{"http://good\\@SECRET/"}, "has a backslash"},
      {{"http://ann:SECRET/x@h/"}, "has no port from 1 to 65535"},
      {{"http://h:65536/SECRET"}, "has no port"},
      {{.url = url, .method = "get"}, "http://h: expected a method in capitals"},
      {{.url = url, .method = "GET / HTTP/1.1\r\n"}, "expected a method"},
      {{.url = url, .body = "x", .content_type = "SECRET\r\nA: b"},
       "Content-Type has a line break"},
      {{.url = url, .headers = {{"Token", "SECRET\n"}}}, "the header Token has a line break"},
      {{.url = url, .headers = {{"Token: SECRET", ""}}}, "the name of a header"},
      {{.url = url, .headers = {{"Content-Length", "5"}}}, "leave out the header Content-Length"},
      {{.url = url, .headers = {{"transfer-encoding", "chunked"}}}, "leave out the header"},
      {{.url = url, .headers = {{"Host", "a"}, {"host", "b"}}}, "only one header Host"},
  };
  for (const auto& [request, error] : table) {
    EXPECT_THAT(HeadOf(request), AllOf(HasSubstr(error), Not(HasSubstr("SECRET"))));
    EXPECT_THAT(WithoutSecrets(request.url), Not(HasSubstr("SECRET")));
  }
}

}  // namespace
}  // namespace troupe
