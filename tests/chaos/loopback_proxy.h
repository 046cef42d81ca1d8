// LoopbackProxy: simulates a faulty network where network namespaces are not allowed.
//
// Node i listens on an inner address in 127.0.0.0/8, and advertises an outer one. The proxy listens
// on the outer address, and forwards TCP connections and datagrams by the rule for that sender and
// receiver. The proxy identifies the sender by the source address: node i dials from SourceOf(i),
// because the node's program contains source_address.cc and has kSourceVariable in its environment.
// All other source addresses belong to clients.
// Unlike a real network, the proxy accepts every connection, and then closes those that a network
// would refuse. If a rule loses a part of a TCP stream, the stream pauses for a while, as if TCP
// sent the part again.
// Threads: the proxy runs on its own thread. SetRule() is thread-safe.
#pragma once

#include <netinet/in.h>

#include <atomic>
#include <cstdint>
#include <deque>
#include <list>
#include <mutex>
#include <queue>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "tap_switch.h"

inline constexpr char kSourceVariable[] = "CHAOS_SOURCE";

class LoopbackProxy final : public LinkRules {
 public:
  // Machine number i is node i, and the last machine is that of the clients. Throws
  // std::runtime_error.
  LoopbackProxy(size_t nodes, uint64_t seed);
  ~LoopbackProxy() override;

  size_t machines() const override { return nodes_ + 1; }
  void SetRule(size_t from, size_t to, LinkRule rule) override;

  std::string InnerAddress(size_t node) const;
  std::string OuterAddress(size_t node) const;
  static std::string SourceOf(size_t node);

 private:
  struct Chunk {
    absl::Time due;
    std::vector<char> bytes;
  };
  // One direction of a connection.
  struct Direction {
    size_t from, to;  // Numbers of machines.
    int in = -1, out = -1;
    std::deque<Chunk> chunks;
    size_t bytes = 0;
    bool ended = false;  // True if the sender has closed the connection.
    bool told = false;   // True if the proxy has closed the connection to the receiver.
  };
  struct Connection {
    Direction there, back;
    bool broken = false;
  };
  struct Datagram {
    absl::Time due;
    uint64_t number;
    size_t from, to;
    std::vector<char> bytes;
    bool operator<(const Datagram& other) const {
      return due != other.due ? due > other.due : number > other.number;
    }
  };

  void Run();
  void Accept(size_t node);
  bool Connect(Connection& connection);  // Returns false if the node refuses.
  bool Move(Connection& connection);     // Forwards data. Returns false if the connection is over.
  void Take(Direction& way, bool& broken);
  void Give(Direction& way, bool& broken);
  void TakeDatagrams(size_t node);
  void GiveDatagrams();
  absl::Duration Pause();
  bool Chance(double share);
  size_t MachineOf(const sockaddr_in& source) const;
  LinkRule& RuleOf(size_t from, size_t to) { return rules_[from * machines() + to]; }

  const size_t nodes_;
  std::vector<int> listeners_, sockets_;  // TCP and UDP sockets, by node.
  std::vector<uint16_t> ports_;
  std::mutex mutex_;  // Guards rules_.
  std::vector<LinkRule> rules_;
  std::list<Connection> connections_;
  std::priority_queue<Datagram> datagrams_;
  uint64_t next_ = 0;
  std::mt19937_64 random_;
  std::atomic<bool> ending_ = false;
  std::thread thread_;
};
