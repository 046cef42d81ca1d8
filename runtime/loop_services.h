// LoopServices: objects of which modules need one for each event loop, such as a client that keeps
// connections open. Each is made at its first use, and destroyed with the loop.
//
// Used on that event loop only.
#pragma once

#include <map>
#include <memory>
#include <typeindex>

namespace troupe {

class Host;

class LoopServices {
 public:
  template <typename Service>
  Service& Get(Host& host) {
    std::shared_ptr<void>& service = services_[typeid(Service)];
    if (service == nullptr) service = std::make_shared<Service>(host);
    return *static_cast<Service*>(service.get());
  }

 private:
  std::map<std::type_index, std::shared_ptr<void>> services_;
};

}  // namespace troupe
