// SavinaActors: the classes of the actors in savina.capnp.
#pragma once

#include "troupe/actors/main.h"

// Hosts DurableClerk only if the environment has TROUPE_DATA_DIR.
void HostSavinaActors(troupe::Main& main);
