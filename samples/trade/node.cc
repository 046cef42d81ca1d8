// The node of the trade sample: hosts the players and the markets.
#include "trade.h"
#include "troupe/actors/main.h"

int main(int argc, char** argv) {
  return troupe::Main(argc, argv).Host<PlayerActor>().Host<MarketActor>().Run();
}
