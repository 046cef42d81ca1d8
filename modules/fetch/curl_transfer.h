// CurlTransfer: one attempt of a WebRequest, as a transfer of libcurl. Sets its options, and
// collects its answer.
//
// Used on one event loop. Certificates of services are checked with the authorities that OpenSSL
// trusts, to which the environment variables SSL_CERT_FILE and SSL_CERT_DIR can point.
#pragma once

#include <curl/curl.h>

#include <cstddef>
#include <memory>
#include <string>

#include "troupe/fetch/request_head.h"
#include "troupe/fetch/retries.h"
#include "troupe/fetch/web_partners.h"

namespace troupe {

inline constexpr size_t kAnswerBytesMax = 8 << 20;  // Of the body. A journal may have to store it.
// Servers allow themselves much less than these two.
inline constexpr size_t kAnswerHeadBytesMax = 128 << 10;
inline constexpr size_t kAnswerHeadersMax = 1000;

class CurlTransfer {
 public:
  // The arguments outlive this object. `partner` may be null.
  CurlTransfer(const WebRequest& request, const RequestHead& head, const WebPartner* partner);
  KJ_DISALLOW_COPY(CurlTransfer);

  CURL* easy() const { return easy_.get(); }
  // Call one of these, once. Their errors do not name the service.
  WebAttempt Ended(CURLcode code);
  WebAttempt TimedOut() const;

 private:
  template <typename Value>
  void Set(CURLoption option, Value value);
  void SetRequest(const WebRequest& request, const RequestHead& head);
  void SetCallbacks();
  size_t TakeHeader(size_t bytes);
  size_t TakeBody(const char* data, size_t bytes);
  WebHeaders ReadHeaders() const;
  std::string Describe(CURLcode code) const;

  std::unique_ptr<curl_slist, decltype(&curl_slist_free_all)> headers_{nullptr,
                                                                       &curl_slist_free_all};
  char details_[CURL_ERROR_SIZE] = {};
  std::string body_;
  std::string too_large_;  // The error, if the answer is.
  size_t head_bytes_ = 0;
  size_t head_lines_ = 0;
  bool decompresses_ = false;
  bool is_resolving_ = false;
  uint32_t sendings_ = 0;
  const std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> easy_;
};

}  // namespace troupe
