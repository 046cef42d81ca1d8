#include "troupe/fetch/web_partners.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/str_cat.h"
#include "troupe/actors/registry.h"
#include "troupe/fetch/partner_gate.h"
#include "troupe/fetch/web_client.h"
#include "troupe/fetch/web_url.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/read_file.h"

namespace troupe {
namespace {

// Returns the origin of a partner that can be used.
std::string CheckPartner(const WebPartner& partner) {
  const auto url = WebUrl::Parse(partner.url);
  if (!url.ok()) Throw(Failed(absl::StrCat("WebPartners: ", url.status().message())));
  const std::string name = absl::StrCat("WebPartners: ", url->Origin(), ": ");
  if (!std::isfinite(partner.per_second) || partner.per_second < 0)
    Throw(Failed(name + "expected a per_second from 0 on"));
  for (const std::string& path : {partner.certificate_file, partner.key_file}) {
    const absl::Status read = path.empty() ? absl::OkStatus() : ReadFile(path).status();
    if (!read.ok()) Throw(Failed(absl::StrCat(name, read.message())));
  }
  return url->Origin();
}

class PartnersOfNode final : public NodeExtension {
 public:
  PartnersOfNode(NodeSelf& node, std::shared_ptr<PartnerGates> gates)
      : node_(node), gates_(std::move(gates)) {
    WebClient::Of(node.machine().control()).SetPartners(gates_);
  }

 private:
  void OnMap(const SharedMap& map, const Introduction&) override {
    PartnerGate::Share share;
    for (const NodeEntry& node : map->nodes) {
      if (node.boot == node_.boot() || !node.alive() || !node.hosts()) continue;
      ++share.nodes;
      share.rank += node.boot < node_.boot();
    }
    for (auto& [origin, gate] : *gates_) gate.SetShare(share);
    // The workers are new whenever the node has joined again.
    for (size_t i = 0; i < node_.machine().worker_count(); ++i) {
      Host& host = node_.machine().worker(i);
      host.PostControl([&host, gates = gates_] { WebClient::Of(host).SetPartners(gates); });
    }
  }

  NodeSelf& node_;
  const std::shared_ptr<PartnerGates> gates_;
};

}  // namespace

std::unique_ptr<NodeExtension> WebPartners::Extend(NodeSelf& node) const {
  auto gates = std::make_shared<PartnerGates>();
  for (const WebPartner& partner : list_(*node.registry().provided())) {
    const std::string origin = CheckPartner(partner);
    if (!gates->try_emplace(origin, partner).second)
      Throw(Failed(absl::StrCat("WebPartners: ", origin, " is listed twice")));
  }
  return std::make_unique<PartnersOfNode>(node, std::move(gates));
}

}  // namespace troupe
