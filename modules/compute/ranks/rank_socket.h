// RankSocket: a TCP connection between the processes of two ranks. Never blocks.
//
// If the cluster has certificates, it uses TLS 1.3 with a pre-shared key (RFC 8446, 2.2), which
// only the ranks of this epoch can derive. So an MPI program never gets its node's private key.
#pragma once

#include <poll.h>

#include <memory>
#include <string>

#include "troupe/compute/ranks/node_channel.h"

struct ssl_st;

namespace troupe {

class RankSocket final : public Pipe {
 public:
  RankSocket(OwnFd fd, const Welcome& welcome, int dialer, int acceptor);
  ~RankSocket() override;

  size_t Write(ConstBytes head, ConstBytes body) override;
  size_t Read(MutableBytes into) override;
  bool is_open() override { return open_; }

  pollfd Wish() const;  // What the socket waits for.
  void OnReady(short events);
  // Returns why the connection no longer works, or an empty text. Makes a system call.
  std::string Trouble();
  bool HasDelivered();  // True if the other machine has all written bytes, or never will.

 private:
  struct Tls;
  size_t Send(ConstBytes head, ConstBytes body);
  size_t Receive(MutableBytes into);
  bool Flush();
  size_t CheckTls(int result);

  const OwnFd fd_;
  const bool dialed_;
  std::array<unsigned char, 32> key_;
  ssl_st* tls_ = nullptr;
  bool open_;
  bool readable_ = false, writable_ = true;  // False until poll() says otherwise.
  std::string trouble_;
  std::string sealed_;  // Encrypted bytes, of which the socket has taken `sealed_sent_`.
  size_t sealed_sent_ = 0;
  size_t unreported_ = 0;  // Write() returns this count when `sealed_` is sent.
  ConstBytes unread_;      // Of `buffer_`, through which one system call reads many small frames.
  std::byte buffer_[8 << 10];
};

}  // namespace troupe
