// The header Troupe-Session. modules/clients/tests/test_sessions.py tests it on real nodes.
#include "troupe/http/server/http_session.h"

#include <gtest/gtest.h>

namespace troupe {
namespace {

TEST(HttpSession, IsRefusedWhileOlderNodesMayBeInTheCluster) {
  HttpRequest request;
  request.session = "0123456789abcdefghij 17 15";
  SendOptions options{.id = Id128{1, 2}};
  EXPECT_EQ(ReadSession(request, 1, options).value_or(HttpReply()).status, 503u);
  EXPECT_FALSE(options.session.has_value());
  EXPECT_FALSE(ReadSession(request, kLevelOfSessions, options).has_value());
  EXPECT_TRUE(options.session.has_value());
}

}  // namespace
}  // namespace troupe
