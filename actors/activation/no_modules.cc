// The definition of AddLinkedModules() for programs that do not link troupe::all. It is weak, so
// that the linker takes the other one if both are there.
#include "troupe/actors/module.h"

namespace troupe {

[[gnu::weak]] void AddLinkedModules(Registry&) {}

}  // namespace troupe
