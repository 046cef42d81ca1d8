// The peer program for Redis. Its workload `call` adds 1 to a number, and waits until one of the
// two replicas has the change. Both commands go to the primary in one write.
#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstdlib>
#include <string>
#include <string_view>

#include "peer_meter.h"

namespace {

constexpr double kStartSeconds = 30;

// Tries until the server has started.
int Connect(int port) {
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  for (const Stopwatch watch; watch.seconds() < kStartSeconds; usleep(10000)) {
    const int link = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    setsockopt(link, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    if (connect(link, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0) return link;
    close(link);
  }
  FailPeer("Redis has not started");
}

// Returns how many replicas have the change. `commands` are INCR and WAIT.
int Change(int link, std::string_view commands) {
  if (write(link, commands.data(), commands.size()) < 0) FailPeer("cannot write to Redis");
  std::string answers;
  while (std::count(answers.begin(), answers.end(), '\n') < 2) {
    char buffer[256];
    const ssize_t size = read(link, buffer, sizeof buffer);
    if (size <= 0) FailPeer("Redis has closed the connection");
    answers.append(buffer, static_cast<size_t>(size));
  }
  if (answers[0] != ':') FailPeer(answers.c_str());
  return atoi(answers.c_str() + answers.rfind(':') + 1);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) FailPeer("expected call SECONDS PORT");
  const int link = Connect(atoi(argv[3]));
  for (const Stopwatch watch; Change(link, "INCR n\r\nWAIT 2 100\r\n") < 2;) {
    if (watch.seconds() > kStartSeconds) FailPeer("the replicas of Redis have not started");
  }
  PeerMeter meter(atof(argv[2]));
  for (;;) {
    if (Change(link, "INCR n\r\nWAIT 1 5000\r\n") < 1) FailPeer("no replica has the change");
    meter.Count();
  }
}
