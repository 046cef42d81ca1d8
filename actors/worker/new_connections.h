// NewConnections: limits the number of connections whose peers have not introduced themselves yet.
//
// Whoever can reach a port can open connections and send nothing. If there are too many such
// connections, NewConnections finds the address that has the most of them, and closes the oldest
// connection from this address. So a client that introduces itself at once can always connect. For
// one event loop only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "kj/async.h"
#include "kj/function.h"
#include "troupe/actors/worker/address_counts.h"

namespace troupe {

class Host;

// Logs that a connection was refused, unless too many were.
void LogRefusal(Host& host, const std::string& peer_address, const std::string& why);

class NewConnections {
 public:
  explicit NewConnections(size_t most) : most_(most) {}
  KJ_DISALLOW_COPY(NewConnections);

  // Runs `work`, in which the peer of a new connection introduces itself. Rejects if this object
  // closes the connection because there are too many new connections. This object must outlive the
  // returned promise.
  template <typename T>
  kj::Promise<T> Run(std::string_view peer_address, kj::Promise<T> work) {
    auto paf = kj::newPromiseAndFulfiller<T>();
    const uint64_t number =
        Add(peer_address, [fulfiller = kj::mv(paf.fulfiller)](kj::Exception&& why) mutable {
          fulfiller->reject(kj::mv(why));
        });
    return work.exclusiveJoin(kj::mv(paf.promise)).attach(kj::defer([this, number] {
      Remove(number);
    }));
  }

 private:
  using Close = kj::Function<void(kj::Exception&&)>;
  struct Entry {
    std::string address;
    Close close;
  };
  uint64_t Add(std::string_view peer_address, Close close);
  void Remove(uint64_t number);
  void CloseOne();

  const size_t most_;
  uint64_t last_number_ = 0;
  std::map<uint64_t, Entry> waiting_;  // The oldest connection is first.
  std::map<std::string, std::set<uint64_t>> of_address_;
  // For each address, its negated number of connections and its oldest connection. So the first
  // entry names the connection to close.
  std::set<std::pair<int64_t, uint64_t>> order_;
};

}  // namespace troupe
