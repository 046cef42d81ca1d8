#include "troupe/fetch/curl_transfer.h"

#include <openssl/ssl.h>
#include <sys/socket.h>

#include <system_error>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

// Servers and the routers before them forget idle connections after a minute or so.
constexpr long kIdleSecondsMax = 20;

// libcurl would read all authorities again for each connection, which blocks the loop for a
// twentieth of a second.
CURLcode UseSharedAuthorities(CURL*, void* context, void*) {
  static X509_STORE* const authorities = [] {
    X509_STORE* const store = X509_STORE_new();
    if (store != nullptr) X509_STORE_set_default_paths(store);
    return store;
  }();
  if (authorities == nullptr) return CURLE_OUT_OF_MEMORY;
  SSL_CTX_set1_cert_store(static_cast<SSL_CTX*>(context), authorities);
  return CURLE_OK;
}

CurlTransfer& TransferOf(void* self) { return *static_cast<CurlTransfer*>(self); }

}  // namespace

template <typename Value>
void CurlTransfer::Set(CURLoption option, Value value) {
  const CURLcode code = curl_easy_setopt(easy(), option, value);
  if (code != CURLE_OK) {
    Throw(Failed(absl::StrCat("libcurl refuses its option ", option, " (", curl_easy_strerror(code),
                              "): troupe needs a libcurl that is built with OpenSSL")));
  }
}

CurlTransfer::CurlTransfer(const WebRequest& request, const RequestHead& head,
                           const WebPartner* partner)
    : easy_(curl_easy_init(), &curl_easy_cleanup) {
  SetRequest(request, head);
  SetCallbacks();
  Set(CURLOPT_PROTOCOLS_STR, "http,https");
  Set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  Set(CURLOPT_NOSIGNAL, 1L);
  Set(CURLOPT_QUICK_EXIT, 1L);  // Otherwise a timeout would wait for the resolver's thread.
  Set(CURLOPT_TCP_KEEPALIVE, 1L);
  Set(CURLOPT_MAXAGE_CONN, kIdleSecondsMax);
  // If a reused connection fails, nobody knows whether the service has seen the request.
  Set(CURLOPT_FRESH_CONNECT, request.may_retry ? 0L : 1L);
  for (const CURLoption own_authorities :
       {CURLOPT_CAINFO, CURLOPT_CAPATH, CURLOPT_PROXY_CAINFO, CURLOPT_PROXY_CAPATH})
    Set(own_authorities, static_cast<const char*>(nullptr));
  Set(CURLOPT_SSL_CTX_FUNCTION, &UseSharedAuthorities);
  if (partner == nullptr) return;
  if (!partner->certificate_file.empty()) Set(CURLOPT_SSLCERT, partner->certificate_file.c_str());
  if (!partner->key_file.empty()) Set(CURLOPT_SSLKEY, partner->key_file.c_str());
  if (!partner->proxy) return;
  Set(CURLOPT_PROXY, partner->proxy->c_str());
  Set(CURLOPT_NOPROXY, "");
}

void CurlTransfer::SetRequest(const WebRequest& request, const RequestHead& head) {
  Set(CURLOPT_URL, (head.url.Origin() + head.url.target).c_str());
  Set(CURLOPT_PATH_AS_IS, 1L);
  if (head.has_body) {
    Set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
    Set(CURLOPT_POSTFIELDS, request.body.data());
  }
  if (head.method == "HEAD") Set(CURLOPT_NOBODY, 1L);
  Set(CURLOPT_CUSTOMREQUEST, head.method.c_str());

  const auto add = [this](const std::string& line) {
    headers_.reset(curl_slist_append(headers_.release(), line.c_str()));
  };
  // To libcurl, "Name;" is an empty header, and "Name:" removes one of its own.
  for (const auto& [name, value] : head.headers)
    add(absl::StripAsciiWhitespace(value).empty() ? name + ";" : absl::StrCat(name, ": ", value));
  for (const char* name : {"Content-Type", "Expect"}) {
    if (FindHeader(head.headers, name).empty()) add(absl::StrCat(name, ":"));
  }
  Set(CURLOPT_HTTPHEADER, headers_.get());
  // A program that asks for an encoding itself gets the bytes as they were sent.
  decompresses_ = FindHeader(head.headers, "Accept-Encoding").empty();
  if (decompresses_) Set(CURLOPT_ACCEPT_ENCODING, "");
}

void CurlTransfer::SetCallbacks() {
  Set(CURLOPT_ERRORBUFFER, details_);
  for (const CURLoption data : {CURLOPT_WRITEDATA, CURLOPT_HEADERDATA, CURLOPT_RESOLVER_START_DATA,
                                CURLOPT_OPENSOCKETDATA, CURLOPT_PREREQDATA})
    Set(data, this);
  const curl_write_callback body = [](char* data, size_t, size_t bytes, void* self) {
    return TransferOf(self).TakeBody(data, bytes);
  };
  const curl_write_callback header = [](char*, size_t, size_t bytes, void* self) {
    return TransferOf(self).TakeHeader(bytes);
  };
  const curl_resolver_start_callback resolves = [](void*, void*, void* self) {
    TransferOf(self).is_resolving_ = true;
    return 0;
  };
  // The node's child processes must not inherit its connections.
  const curl_opensocket_callback opens = [](void* self, curlsocktype, curl_sockaddr* to) {
    TransferOf(self).is_resolving_ = false;
    return ::socket(to->family, to->socktype | SOCK_CLOEXEC, to->protocol);
  };
  const curl_prereq_callback sends = [](void* self, char*, char*, int, int) {
    ++TransferOf(self).sendings_;
    return CURL_PREREQFUNC_OK;
  };
  Set(CURLOPT_WRITEFUNCTION, body);
  Set(CURLOPT_HEADERFUNCTION, header);
  Set(CURLOPT_RESOLVER_START_FUNCTION, resolves);
  Set(CURLOPT_OPENSOCKETFUNCTION, opens);
  Set(CURLOPT_PREREQFUNCTION, sends);
}

// These two return less than they have got to abort the transfer.
size_t CurlTransfer::TakeHeader(size_t bytes) {
  head_bytes_ += bytes;
  if (head_bytes_ <= kAnswerHeadBytesMax && ++head_lines_ <= kAnswerHeadersMax) return bytes;
  too_large_ = absl::StrCat("the answer has more than ", kAnswerHeadersMax, " headers, or ",
                            kAnswerHeadBytesMax, " bytes of them");
  return 0;
}

size_t CurlTransfer::TakeBody(const char* data, size_t bytes) {
  if (body_.size() + bytes > kAnswerBytesMax) {
    too_large_ = absl::StrCat("the answer has more than ", kAnswerBytesMax, " bytes");
    return 0;
  }
  body_.append(data, bytes);
  return bytes;
}

WebHeaders CurlTransfer::ReadHeaders() const {
  WebHeaders headers;
  for (curl_header* header = nullptr;
       (header = curl_easy_nextheader(easy(), CURLH_HEADER, -1, header)) != nullptr;)
    headers.emplace_back(header->name, absl::StripAsciiWhitespace(header->value));
  if (!decompresses_ || body_.empty() || FindHeader(headers, "Content-Encoding").empty())
    return headers;
  std::erase_if(headers, [](const auto& header) {  // They describe the compressed body.
    return absl::EqualsIgnoreCase(header.first, "Content-Encoding") ||
           absl::EqualsIgnoreCase(header.first, "Content-Length");
  });
  return headers;
}

std::string CurlTransfer::Describe(CURLcode code) const {
  // The details of this one would quote the proxy's URL with its password.
  const bool has_details = details_[0] != '\0' && code != CURLE_COULDNT_RESOLVE_PROXY &&
                           !absl::StrContains(details_, '@');
  std::string words = has_details ? details_ : curl_easy_strerror(code);
  long error = 0;
  if (code == CURLE_COULDNT_CONNECT) curl_easy_getinfo(easy(), CURLINFO_OS_ERRNO, &error);
  if (error == 0) return words;
  return absl::StrCat(words, " (", std::generic_category().message(static_cast<int>(error)), ")");
}

WebAttempt CurlTransfer::Ended(CURLcode code) {
  using enum WebAttempt::Trouble;
  if (!too_large_.empty()) return {std::nullopt, sendings_, kHopeless, too_large_};
  if (code != CURLE_OK) {
    return {std::nullopt, sendings_, code == CURLE_URL_MALFORMAT ? kHopeless : kBroken,
            Describe(code)};
  }
  long status = 0;
  curl_easy_getinfo(easy(), CURLINFO_RESPONSE_CODE, &status);
  WebHeaders headers = ReadHeaders();
  return {WebAnswer{static_cast<unsigned>(status), std::move(headers), std::move(body_)},
          sendings_};
}

WebAttempt CurlTransfer::TimedOut() const {
  return {std::nullopt, sendings_, WebAttempt::Trouble::kLate,
          sendings_ > 0   ? ""
          : is_resolving_ ? "its name was not resolved in time"
                          : "no connection was made in time"};
}

}  // namespace troupe
