// WebPartners: the module by which a program limits its requests to a service, and says how to
// reach it. It applies to all requests of methods and workflows.
//
//   .With<troupe::WebPartners>([](const Config& config) {
//     return std::vector<troupe::WebPartner>{{.url = config.bank, .at_once = 12, .per_second =
//     25}};
//   })
//
// See docs/guide/web-services.md.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "troupe/actors/module.h"
#include "troupe/actors/provided.h"

namespace troupe {

struct WebPartner {
  std::string url;  // Only its scheme, host and port count.
  // These limit the attempts of the whole cluster, and 0 means no limit. Each node that hosts
  // actors gets an equal share, but may always have one request under way.
  uint32_t at_once = 0;
  double per_second = 0;
  // PEM files with a client certificate and its key. They are read for each new connection, so they
  // can be renewed while the node runs. If `key_file` is empty, the first file has both.
  std::string certificate_file = {};
  std::string key_file = {};
  // Such as "http://proxy.corp:3128", or "" for none. If not set, the environment decides.
  std::optional<std::string> proxy = std::nullopt;
};

class WebPartners final : public Module {
 public:
  explicit WebPartners(std::vector<WebPartner> partners)
      : list_([partners = std::move(partners)](const Provided&) { return partners; }) {}
  // `list` takes objects that the program provides by reference, and returns the partners.
  template <internal::IsFunction List>
  explicit WebPartners(List list) : list_(WithProvided(std::function(std::move(list)))) {}

  // Throws if a partner is malformed, or is listed twice.
  std::unique_ptr<NodeExtension> Extend(NodeSelf& node) const override;

 private:
  using List = std::function<std::vector<WebPartner>(const Provided&)>;

  template <typename... Takes>
  static List WithProvided(std::function<std::vector<WebPartner>(Takes...)> list) {
    return [list = std::move(list)]([[maybe_unused]] const Provided& provided) {
      return list(provided.Use<std::remove_reference_t<Takes>>()...);
    };
  }

  const List list_;
};

}  // namespace troupe
