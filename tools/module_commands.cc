#include "module_commands.h"

#include <iostream>

namespace troupe {

int RefuseMissingModule(const std::string& command, const std::string& module) {
  std::cerr << "troupe: `" << command << "` needs the module " << module
            << ", and this troupe was built without it: add the module to TROUPE_MODULES\n";
  return 2;
}

}  // namespace troupe
