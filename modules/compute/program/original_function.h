// OriginalFunction(): finds the function of another library that this library interposes.
#pragma once

#include <dlfcn.h>

namespace troupe {

// Usually, that library comes after this one in the search order. If it comes first, only this
// library's own calls are interposed, and the first function of the name is the original.
template <typename Function>
Function* OriginalFunction(const char* name) {
  void* const next = ::dlsym(RTLD_NEXT, name);
  return reinterpret_cast<Function*>(next != nullptr ? next : ::dlsym(RTLD_DEFAULT, name));
}

}  // namespace troupe
