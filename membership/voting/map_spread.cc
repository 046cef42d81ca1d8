#include "troupe/membership/voting/map_spread.h"

#include <algorithm>
#include <utility>

#include "troupe/membership/control.capnp.h"
#include "troupe/rpc/codec.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

namespace control = wire::control;

// How long to wait for a newer map that may be on its way, before asking for it.
constexpr absl::Duration kMoment = absl::Milliseconds(20);
// How long to wait before asking for a map again, if this node still lacks a newer map.
constexpr absl::Duration kPullAgain = absl::Milliseconds(100);
constexpr absl::Duration kPullLimit = absl::Seconds(2);
constexpr size_t kPullsMax = 3;  // How many pulls may run at once. Each may bring a whole map.

}  // namespace

MapSpread::MapSpread(Self& self, ControlLinks& links, MapStore& maps, Owner& owner)
    : self_(self),
      links_(links),
      maps_(maps),
      owner_(owner),
      alarm_(self.host, [this] { Pull(); }),
      tasks_(self.log(), "spreading the cluster map failed") {}

void MapSpread::TellAll() {
  capnp::MallocMessageBuilder message;
  WriteNews(maps_.former_version(), message.initRoot<control::MapNews>());
  for (const std::string& node : links_.wanted()) {
    links_.Send(node, control::KIND_MAP_NEWS, message);
  }
}

void MapSpread::TellWhole(const std::string& node) {
  capnp::MallocMessageBuilder message;
  WriteNews(0, message.initRoot<control::MapNews>());
  links_.Send(node, control::KIND_MAP_NEWS, message);
}

void MapSpread::OnNews(const Introduction& peer, Frame& frame) {
  auto in = frame.header<control::MapNews>();
  if (in.getVersion() <= maps_.version()) return;
  if (in.getBase() != 0 && in.getBase() != maps_.version()) {
    return Heard(peer.node, in.getVersion(), Patience::kAtOnce);
  }
  owner_.TakeNews(in.getBase(), codec::AsStd(in.getBytes()));
}

void MapSpread::Heard(const std::string& node, uint64_t version, Patience patience) {
  if (version <= maps_.version() || node == self_.name()) return;
  auto& known = newer_[node];
  known = std::max(known, version);
  const absl::Duration wait = patience == Patience::kAtOnce ? absl::ZeroDuration() : kMoment;
  alarm_.SetNoLaterThan(self_.Now() + wait);
}

void MapSpread::OnDialedUp(const std::string& node) {
  if (const Introduction* peer = links_.PeerOf(node)) {
    Heard(node, peer->map_version, Patience::kAMoment);
    // A node that does not know of a recovery of the cluster cannot ask for the new map, because
    // this node refuses its links. So send it the map without being asked.
    if (peer->generation != 0 && peer->generation < self_.generation) TellWhole(node);
  }
}

void MapSpread::OnNewMap() {
  std::erase_if(newer_, [this](const auto& entry) { return entry.second <= maps_.version(); });
}

void MapSpread::Pull() {
  // A node that does not answer at once may be behind a link that has stopped working.
  if (!asked_.empty() && self_.Now() < ask_another_) return alarm_.SetNoLaterThan(ask_another_);
  if (asked_.size() >= kPullsMax) return;
  // Of the nodes to which there is a link, ask the one with the newest map.
  const std::string* from = nullptr;
  uint64_t best = 0;
  for (const auto& [node, version] : newer_) {
    if (links_.PeerOf(node) == nullptr || asked_.contains(node) || version <= best) continue;
    best = version;
    from = &node;
  }
  if (from == nullptr) return;
  asked_.insert(*from);
  ask_another_ = self_.Now() + self_.options.times.probe;
  alarm_.SetNoLaterThan(ask_another_);
  auto request = links_.To(*from).pullMapRequest();
  request.setHave(std::exchange(wants_whole_, false) ? 0 : maps_.version());
  tasks_.add(links_.Call(*from, request, kPullLimit)
                 .then([this](auto&& in) {
                   if (in.getVersion() <= maps_.version() || in.getBytes().size() == 0) return;
                   // The answer may contain only the difference from the map that this node had
                   // when it asked. If this node has got another map since then, the difference is
                   // of no use, so drop it. If there is a still newer map, the next call of Pull()
                   // gets it.
                   if (in.getBase() != 0 && in.getBase() != maps_.version()) return;
                   owner_.TakeNews(in.getBase(), codec::AsStd(in.getBytes()));
                 })
                 .catch_([this](kj::Exception&& e) {
                   self_.log().Debug("cluster map not pulled", {{"reason", Words(e)}});
                 })
                 .then([this, node = *from, version = best, had = maps_.version()] {
                   asked_.erase(node);
                   auto at = newer_.find(node);
                   const bool moved = maps_.version() != had;
                   if (at != newer_.end() && !moved && at->second <= version) newer_.erase(at);
                   if (!newer_.empty()) alarm_.SetNoLaterThan(self_.Now() + kPullAgain);
                 }));
}

void MapSpread::WriteNews(uint64_t have, control::MapNews::Builder out) {
  const auto news = maps_.NewsFor(have);
  out.setVersion(news.version);
  out.setBase(news.base);
  out.setBytes(codec::AsKj(news.bytes));
}

}  // namespace troupe
