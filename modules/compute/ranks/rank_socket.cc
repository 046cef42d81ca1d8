#include "troupe/compute/ranks/rank_socket.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "absl/strings/str_cat.h"

namespace troupe {

// What OpenSSL calls.
struct RankSocket::Tls {
  static constexpr size_t kBatchBytes = 128 << 10;  // Encrypted for one system call.

  Tls() {
    SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
    SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256");
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_read_ahead(context, 1);
    SSL_CTX_set_default_read_buffer_len(context, kBatchBytes / 2);
    SSL_CTX_set_psk_server_callback(context, Key);
    SSL_CTX_set_psk_client_callback(
        context, [](SSL* tls, const char*, char* identity, unsigned, unsigned char* key,
                    unsigned size) { return Key(tls, std::strcpy(identity, "rank"), key, size); });
    BIO_meth_set_write(method, [](BIO* bio, const char* bytes, int size) {
      Of(bio).sealed_.append(bytes, size);
      return size;
    });
    BIO_meth_set_read(method, [](BIO* bio, char* bytes, int size) {
      const int count = Of(bio).Receive(std::as_writable_bytes(std::span(bytes, size)));
      BIO_set_retry_read(bio);
      return count > 0 ? count : -1;
    });
    BIO_meth_set_ctrl(method,
                      [](BIO*, int what, long, void*) -> long { return what == BIO_CTRL_FLUSH; });
  }
  static RankSocket& Of(BIO* bio) { return *static_cast<RankSocket*>(BIO_get_data(bio)); }
  static unsigned Key(SSL* tls, const char*, unsigned char* key, unsigned) {
    return std::ranges::copy(Of(SSL_get_rbio(tls)).key_, key).out - key;
  }

  SSL_CTX* const context = SSL_CTX_new(TLS_method());
  BIO_METHOD* const method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "rank");
};

RankSocket::RankSocket(OwnFd fd, const Welcome& welcome, int dialer, int acceptor)
    : fd_(std::move(fd)), dialed_(dialer == welcome.place.rank), open_(!welcome.encrypts) {
  if (open_) return;
  static const Tls kTls;
  key_ = DeriveKey(welcome.secret, absl::StrCat("connection ", dialer, " ", acceptor));
  tls_ = SSL_new(kTls.context);
  BIO* const bio = BIO_new(kTls.method);
  BIO_set_data(bio, this);
  SSL_set_bio(tls_, bio, bio);
  if (dialed_) SSL_set_verify(tls_, SSL_VERIFY_PEER, nullptr);  // It trusts no certificate.
  dialed_ ? SSL_set_connect_state(tls_) : SSL_set_accept_state(tls_);
  OnReady(POLLIN);
}

RankSocket::~RankSocket() { SSL_free(tls_); }

// Reports bytes only when the kernel has them, because the rank may then compute for long.
size_t RankSocket::Write(ConstBytes head, ConstBytes body) {
  if (tls_ == nullptr) return Send(head, body);
  if (unreported_ == 0) {
    std::byte first[4096];  // A small message is one record.
    size_t size = TakeBytes(head, first);
    size += TakeBytes(body, std::span(first).subspan(size));
    unreported_ = CheckTls(SSL_write(tls_, first, size));
    size = std::min(body.size(), Tls::kBatchBytes);
    if (size > 0) unreported_ += CheckTls(SSL_write(tls_, body.data(), size));
  }
  return Flush() ? std::exchange(unreported_, 0) : 0;
}

size_t RankSocket::Read(MutableBytes into) {
  if (unread_.empty()) {
    if (!open_ || !(readable_ || (tls_ != nullptr && SSL_has_pending(tls_)))) return 0;
    const bool direct = into.size() >= sizeof buffer_;
    const MutableBytes to = direct ? into.first(std::min<size_t>(into.size(), INT_MAX)) : buffer_;
    const size_t count = tls_ ? CheckTls(SSL_read(tls_, to.data(), to.size())) : Receive(to);
    if (direct) return count;
    unread_ = to.first(count);
  }
  return TakeBytes(unread_, into);
}

pollfd RankSocket::Wish() const {
  const short events = (readable_ ? 0 : POLLIN) | (writable_ ? 0 : POLLOUT);
  return {trouble_.empty() && events != 0 ? fd_.get() : -1, events, 0};
}

void RankSocket::OnReady(short events) {
  // An old error of the program would look like one of this connection.
  if (tls_ != nullptr && ERR_peek_error() != 0) ERR_clear_error();
  if (events & ~POLLOUT) readable_ = true;
  if (events & ~POLLIN) writable_ = true;
  if (!open_) open_ = CheckTls(SSL_do_handshake(tls_)) == 1;
  Flush();
}

std::string RankSocket::Trouble() {
  if (!open_ && !dialed_) return "";  // Anybody can dial. If it was a rank, that rank reports it.
  tcp_info info = {};
  socklen_t size = sizeof info;
  ::getsockopt(fd_.get(), IPPROTO_TCP, TCP_INFO, &info, &size);
  const bool stalled = std::max(info.tcpi_retransmits, info.tcpi_probes) >= 4;  // As IsStalled().
  return stalled ? kStalledPipe : trouble_;
}

bool RankSocket::HasDelivered() {
  int unacknowledged = 0;
  while (Read(buffer_) > 0) continue;  // Nobody wants them, but their sender may wait, too.
  ::ioctl(fd_.get(), SIOCOUTQ, &unacknowledged);
  return unacknowledged == 0 || !open_ || !Trouble().empty();
}

// A failed send is no trouble yet: the peer's last bytes are read first, and then its end.
size_t RankSocket::Send(ConstBytes head, ConstBytes body) {
  if (!writable_) return 0;
  iovec parts[] = {{const_cast<std::byte*>(head.data()), head.size()},
                   {const_cast<std::byte*>(body.data()), body.size()}};
  msghdr message = {};
  message.msg_iov = parts;
  message.msg_iovlen = 2;
  const ssize_t count = ::sendmsg(fd_.get(), &message, MSG_DONTWAIT | MSG_NOSIGNAL);
  writable_ = count == std::ssize(head) + std::ssize(body);
  return std::max<ssize_t>(count, 0);
}

size_t RankSocket::Receive(MutableBytes into) {
  if (!readable_) return 0;
  const ssize_t count = ::recv(fd_.get(), into.data(), into.size(), MSG_DONTWAIT);
  readable_ = count == std::ssize(into);
  if (count == 0) trouble_ = "it was closed";
  if (count < 0 && errno != EAGAIN) trouble_ = ErrnoText(errno);
  return std::max<ssize_t>(count, 0);
}

bool RankSocket::Flush() {
  if (sealed_.empty()) return true;
  sealed_sent_ += Send(std::as_bytes(std::span(sealed_)).subspan(sealed_sent_), {});
  if (sealed_sent_ == sealed_.size()) sealed_.resize(sealed_sent_ = 0);
  return sealed_.empty();
}

size_t RankSocket::CheckTls(int result) {
  if (result > 0) return result;
  if (SSL_get_error(tls_, result) != SSL_ERROR_WANT_READ && trouble_.empty()) {
    const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
    trouble_ = absl::StrCat("TLS: ", reason ? reason : "it was closed");
    ERR_clear_error();
  }
  return 0;
}

}  // namespace troupe
