#include "recent.h"
#include "troupe/actors/main.h"
#include "troupe/ops/ops.h"
#include "wall.troupe.h"

class WallActor final : public Wall::Actor {
  Task<void> Post(std::string text, uint32_t seconds) override {
    Recent::Of(context()).Add(text, absl::Seconds(seconds));
    if (text == "spam") throw troupe::Error("no spam");  // Undoes Add().
    co_return;
  }
  Task<std::string> Read() const override {
    std::string all;
    for (const std::string& text : Recent::Of(context()).List()) all += text + ";";
    co_return all;
  }
};

int main(int argc, char** argv) {
  return troupe::Main(argc, argv).With<RecentModule>().With<troupe::Ops>().Host<WallActor>().Run();
}
