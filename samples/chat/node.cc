#include "chat.troupe.h"
#include "troupe/actors/main.h"
#include "troupe/patterns/topic_actor.h"

int main(int argc, char** argv) {
  return troupe::Main(argc, argv).Host<troupe::Topic>().Know<Guest>().Run();
}
