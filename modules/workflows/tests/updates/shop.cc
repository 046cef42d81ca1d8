// Several builds of one program, for three_builds_test.sh. The environment variable BUILD says
// which one this process is. Whatever has an effect writes a line to the file that EFFECTS names.
#include <cstdlib>
#include <fstream>
#include <stdexcept>

#include "shop.troupe.h"
#include "troupe/actors/main.h"

namespace {

struct Build {
  std::string name = std::getenv("BUILD");
};

void NoteEffect(const std::string& what) {
  std::ofstream(std::getenv("EFFECTS"), std::ios::app) << what << "\n";
}

class ShopActor final : public Shop::Actor {
 public:
  static Task<void> Order(Workflow& flow) {
    const std::string& build = flow.Use<Build>().name;
    if (build == "crashing" && flow.id() == "old1") std::abort();
    if (build == "crashing" && flow.id() == "old2") throw std::runtime_error("no such price");
    flow.Step("begin", [] { NoteEffect("step"); });
    auto till = flow.Get<Till>("main");
    if (build == "old") {
      co_await till.Charge(flow.id());
    } else if (build == "faulty") {
      co_await till.Charge(flow.id(), "EUR");
    } else {
      co_await Charge(flow, till);
    }
    co_await flow.Receive<Shop::Approve>();
  }

  // It never ends, so it has an effect open in each backup.
  static Task<void> Notify(Workflow& flow) {
    const auto send = [](std::string) {
      NoteEffect("offload");
      throw std::runtime_error("the mail server is down");
    };
    co_await flow.Offload("mail", send);
  }

  static Task<void> Fail(Workflow& flow) {
    flow.OnFailure(flow.Later("undo", [](Workflow&) -> Task<void> { throw troupe::Error("no"); }));
    throw troupe::Error("not declared");
  }

 private:
  static Task<void> Charge(Workflow& flow, Till::Ref till) {
    if (flow.Patched("currency")) {
      co_await till.Charge(flow.id(), "EUR");
    } else {
      co_await till.Charge(flow.id());
    }
  }
};

class TillActor final : public Till::Actor {
  Task<void> Charge(std::string order, std::string currency) override {
    NoteEffect("call");
    state_.charges.push_back(order + currency);
    co_return;
  }
};

}  // namespace

int main(int argc, char** argv) {
  return troupe::Main(argc, argv)
      .Provide([] { return Build(); })
      .Host<ShopActor>()
      .Host<TillActor>()
      .Run();
}
