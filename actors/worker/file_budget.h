// FileBudget: divides the file descriptors of a node between its clients and the node itself.
//
// The system gives each new socket the lowest free descriptor. A client may keep a connection only
// if its descriptor is below a bound. So the descriptors above the bound always remain for the
// node's disk and its links to other nodes, and nobody has to count across threads. Peers that have
// not said yet who they are may use a part of these descriptors for a moment.
//
// A plain value. Without a limit, as in the simulator, it allows everything.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "kj/async-io.h"

namespace troupe {

class FileBudget {
 public:
  FileBudget() = default;
  // `limit` is how many files the process may open, or 0 if that is not known.
  FileBudget(uint64_t limit, size_t workers) : limit_(limit), workers_(workers) {}

  // Returns the descriptor of a connection, or 0 if it has none.
  static uint64_t DescriptorOf(const kj::AsyncIoStream& stream) {
    return static_cast<uint64_t>(stream.getFd().orDefault(0));
  }

  // Returns why a node cannot work with this limit. Empty if it can.
  std::string WhyTooLow() const {
    if (limit_ == 0 || limit_ >= OwnMin() + kOfClientsMin) return "";
    return absl::StrCat("this process may open only ", limit_, " files, but a node with --workers ",
                        workers_, " needs at least ", OwnMin() + kOfClientsMin,
                        ": raise the limit (ulimit -n, LimitNOFILE=)");
  }

  // Returns true if the descriptor is one of those that the node keeps for itself.
  bool IsOwn(uint64_t descriptor) const { return limit_ != 0 && descriptor >= limit_ - Own(); }

  // Returns why a client may not keep the connection with this descriptor. Empty if it may.
  // `of_address` is how many connections the client's address has to this worker. The last quarter
  // of the clients' descriptors is for addresses that have few.
  std::string WhyNoClient(uint64_t descriptor, size_t of_address) const {
    const uint64_t quarter = (limit_ - Own()) / 4;
    const bool greedy = of_address > quarter / workers_;
    if (!IsOwn(descriptor + (greedy ? quarter : 0))) return "";
    return absl::StrCat("has no file descriptors left for more clients",
                        IsOwn(descriptor) ? "" : " of this address", ": it may open ", limit_,
                        " files, and keeps ", Own(),
                        " for itself; raise the limit (ulimit -n, LimitNOFILE=)");
  }

  // Returns how many connections of unauthenticated peers each of `threads` may hold, at most
  // `most`. A node holds such connections in four places, which together get half of the
  // descriptors that it keeps for itself.
  size_t Strangers(size_t most, size_t threads = 1) const {
    return limit_ == 0 ? most : std::clamp<size_t>(Own() / 8 / threads, 2, most);
  }

  // Returns how many connections each worker may have open to outside services, at most `most`.
  // Together they get half as many descriptors as the node keeps for itself.
  size_t OfServices(size_t most) const {
    return limit_ == 0 ? most : std::clamp<size_t>(Own() / 2 / workers_, 8, most);
  }

  // Returns the bound for the descriptors of the public port. It leaves some to the cluster's
  // clients, and some to public connections that are being told that there is no room.
  static constexpr uint64_t kPublicTurnedAway = 32;
  uint64_t OfPublic() const {
    if (limit_ == 0) return UINT64_MAX;
    const uint64_t of_clients = std::max(limit_ - Own(), kOfClientsMin);
    return of_clients - std::max(of_clients / 16, 2 * kPublicTurnedAway);
  }

 private:
  static constexpr uint64_t kOfClientsMin = 128;
  // The record store opens up to 256 files, and the event loop of each worker needs a few.
  uint64_t OwnMin() const { return 512 + 4 * workers_; }
  uint64_t Own() const {
    return std::min(limit_, std::max(OwnMin(), std::min<uint64_t>(limit_ / 8, 65536)));
  }

  uint64_t limit_ = 0;
  size_t workers_ = 1;
};

}  // namespace troupe
