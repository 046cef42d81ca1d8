// Dashboard: the module that shows the cluster in a browser, at `/` of every node. The program
// needs the module Http, too. See docs/guide/monitoring.md.
#pragma once

#include <memory>

#include "troupe/actors/module.h"
#include "troupe/http/http.h"

namespace troupe {

class Dashboard final : public Module, public HttpPagesMaker {
 public:
  std::unique_ptr<HttpPages> StartPages(Host& host, JsonCalls& calls,
                                        NodePages& node) const override;
};

}  // namespace troupe
