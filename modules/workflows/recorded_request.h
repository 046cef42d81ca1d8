// RecordedRequest: an HTTP request that is a compensation, as a history and a dead letter keep it.
//
// Pure. The bytes are stored. Further members go to their end, where older programs ignore them.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/time/time.h"
#include "troupe/fetch/retries.h"
#include "troupe/fetch/web_request.h"

namespace troupe::workflows {

size_t StartOfPath(const std::string& url);  // Returns where the path of a URL begins.

struct RecordedRequest {
  WebRequest request;
  absl::Duration key_lifetime = RetryPolicy().key_lifetime;
  // Set if its headers have the idempotency key of earlier attempts whose outcome is unknown: when
  // the first of these has begun.
  std::optional<absl::Time> key_used_since = std::nullopt;
  // When its workflow has noted it, or has made the step from whose answer it is made.
  absl::Time noted_at = absl::InfinitePast();

  std::string Encode() const;
  static RecordedRequest Decode(std::string_view bytes);

  // Takes the credentials from `current`, which is how the running program describes the same
  // compensation, because a key for the service may have been replaced. But another service must
  // not get the request, since it knows nothing of the step.
  void TakeAccessFrom(const RecordedRequest& current);

  // These prepare it to be sent again, after attempts with an unknown outcome or after a refusal.
  void KeepKey(const std::string& key, absl::Time first_attempt);
  void DropKey();
  // Returns true if an attempt that begins at `now` might make the service do its work twice.
  bool MayBeForgotten(absl::Time now) const;

  // Returns the method, the path and the body for an operator, as ShowRequest() does.
  std::string Show() const;
};

}  // namespace troupe::workflows
