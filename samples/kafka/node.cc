// troupe-meters: the node of the Kafka sample. Its actors are those of the patterns.
#include "patterns/inlet.h"
#include "patterns/meter.h"
#include "patterns/outlet.h"
#include "troupe/actors/main.h"

int main(int argc, char** argv) {
  troupe::Main node(argc, argv);
  node.Host<InletActor>({.durable = true});
  node.Host<MeterActor>({.durable = true});
  node.Host<OutletActor>({.durable = true});
  return node.Run();
}
