// Several builds of one program, for check_backup_test.sh. The environment variable BUILD says
// which one this process is.
#include <unistd.h>

#include <cstdlib>
#include <stdexcept>

#include "shelves.capnp.h"
#include "troupe/actors/main.h"
#include "troupe/state_map/state_map.h"

namespace {

const std::string build = std::getenv("BUILD") != nullptr ? std::getenv("BUILD") : "";

template <typename Interface, typename State>
class StockActor final : public troupe::Actor<Interface, State> {
  // Each entry has its own page, so that the rows of a shard fill several blocks of a backup.
  kj::Promise<void> put(typename Interface::Server::PutContext call) override {
    name_ = call.getParams().getName().cStr();
    count_ = call.getParams().getCount();
    for (uint32_t i = 0; i < count_; ++i) labels_.Put(i, name_ + std::string(3000, '.'));
    return kj::READY_NOW;
  }
  void Save(typename State::Builder out) const override {
    auto item = out.initItem();
    item.setName(name_.c_str());
    if constexpr (requires { item.setCount(0); }) item.setCount(count_);
  }
  void Load(typename State::Reader in) override {
    const auto item = in.getItem();
    name_ = item.getName().cStr();
    if constexpr (requires { item.getCount(); }) count_ = item.getCount();
    for (uint32_t i = 0; i < count_; ++i) {
      if (!labels_.Get(i).value_or("").starts_with(name_)) throw std::runtime_error("no label");
    }
    if (build == "fragile") Misbehave(std::string(this->context().key()));
    if (build == "offloading") Misbehave("offloads");
    if (build == "broken") std::abort();
  }
  void Misbehave(const std::string& how) {
    if (how == "throws") throw std::runtime_error("cannot read " + name_);
    if (how == "crashes") std::abort();
    if (how == "exits") std::exit(0);
    if (how == "offloads") (void)this->context().Offload([] { std::abort(); });
    while (how == "hangs") ::pause();
  }

  std::string name_;
  uint32_t count_ = 0;
  troupe::StateMap<uint32_t, std::string> labels_{*this, "labels"};
};

}  // namespace

int main(int argc, char** argv) {
  troupe::Main main(argc, argv);
  if (build == "older") {
    main.Host<StockActor<Shelf, OlderStock>>();
  } else if (build == "renumbered") {
    main.Host<StockActor<Shelf, RenumberedStock>>();
  } else {
    main.Host<StockActor<Shelf, Stock>>({.role = build == "moved" ? "other" : "default"});
  }
  // Only the gauge that hangs meets this limit.
  troupe::ActorTypeOptions gauge;
  if (build == "fragile") gauge.block_limit = absl::Milliseconds(10);
  build == "replaced" ? main.Host<StockActor<Meter, Stock>>()
                      : main.Host<StockActor<Gauge, Stock>>(gauge);
  return main.Run();
}
