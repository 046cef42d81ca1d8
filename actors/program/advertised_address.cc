#include "troupe/actors/program/advertised_address.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/node.h"
#include "troupe/actors/program/node_settings.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/socket_address.h"

namespace troupe {
namespace {

constexpr Backoff kLookUpAgain{absl::Milliseconds(500), absl::Seconds(10)};
constexpr absl::Duration kFollowPause = absl::Seconds(1);

int FamilyOf(const std::string& address) {
  auto parsed = SocketAddress::Parse(address);
  return parsed.ok() ? parsed->family() : AF_UNSPEC;
}

kj::Promise<std::string> Find(Host& host, std::string name, std::string listen,
                              absl::Duration pause) {
  return host.network().Resolve(name).then(
      [&host, name, listen, pause](std::vector<std::string>&& found) -> kj::Promise<std::string> {
        std::vector<std::string> fit = found;
        std::erase_if(fit, [&](const std::string& address) {
          return FamilyOf(address) != FamilyOf(listen) ||
                 (IsLoopback(address) && !IsLoopback(listen));
        });
        if (!fit.empty()) return fit.front();
        if (!found.empty()) {
          return Failed(
              absl::StrCat("the name ", name, " resolves to ", absl::StrJoin(found, ", "),
                           ", and none of these addresses reaches a node that listens on ", listen,
                           ": set --advertise to a numeric address"));
        }
        // The name of a new container often comes some seconds after the container.
        const auto say = pause < kLookUpAgain.max ? &Log::Info : &Log::Warning;
        (host.log().*say)("the name in --advertise has no address now, and is looked up again",
                          {{"advertise", name}});
        return host.timer().afterDelay(ToKj(pause)).then([&host, name, listen, pause] {
          return Find(host, name, listen, kLookUpAgain.Next(pause));
        });
      });
}

}  // namespace

absl::StatusOr<std::string> ChooseOwnAddress(const std::vector<std::string>& ours,
                                             const std::vector<std::string>& named) {
  if (ours.size() == 1) return ours.front();
  for (const std::string& address : named) {
    if (std::find(ours.begin(), ours.end(), address) != ours.end()) return address;
  }
  if (ours.empty()) {
    return absl::FailedPreconditionError(
        "this machine has no address that other machines can reach: set --advertise, or "
        "--listen to a loopback address");
  }
  return absl::FailedPreconditionError(
      absl::StrCat("this machine has several addresses (", absl::StrJoin(ours, ", "),
                   "): set --advertise to the one at which other nodes reach this node"));
}

kj::Promise<std::string> FindOwnAddress(Host& host, std::string listen) {
  const std::string port = listen.substr(listen.rfind(':'));
  std::array<char, 256> name = {};
  ::gethostname(name.data(), name.size() - 1);
  return host.network()
      .Resolve(absl::StrCat(name.data(), port))
      .then([listen, port](std::vector<std::string>&& named) -> kj::Promise<std::string> {
        for (std::string& address : named) address.resize(address.rfind(':'));
        auto chosen = ChooseOwnAddress(LocalAddresses(FamilyOf(listen)), named);
        if (!chosen.ok()) return Failed(std::string(chosen.status().message()));
        return absl::StrCat(*chosen, port);
      });
}

kj::Promise<std::string> FindAdvertised(Host& host, std::string name, std::string listen) {
  if (SocketAddress::Parse(name).ok()) return name;
  return Find(host, std::move(name), std::move(listen), kLookUpAgain.min);
}

kj::Promise<void> FollowAdvertised(Host& host, Node& node, std::string name, std::string listen) {
  if (SocketAddress::Parse(name).ok()) return kj::NEVER_DONE;
  return host.timer()
      .afterDelay(ToKj(kFollowPause))
      .then([&host, &node, name, listen]() -> kj::Promise<void> {
        if (node.membership().boot() != 0) return kj::READY_NOW;
        return FindAdvertised(host, name, listen).then([&host, &node, name](std::string&& address) {
          const std::string before = node.membership().Introduce().address;
          if (address == before) return;
          host.log().Info("the name in --advertise has another address now",
                          {{"advertise", name}, {"before", before}, {"address", address}});
          node.membership().SetAddress(address);
        });
      })
      .catch_([](kj::Exception&&) {})  // No usable address now: keep the old one.
      .then([&host, &node, name, listen] { return FollowAdvertised(host, node, name, listen); });
}

}  // namespace troupe
