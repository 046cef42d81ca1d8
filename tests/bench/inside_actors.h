// InsideActors: the classes of the actors in inside.capnp.
#pragma once

#include "troupe/actors/main.h"

void HostInsideActors(troupe::Main& main);
