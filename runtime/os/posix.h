// Turns errno into KJ exceptions.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "kj/exception.h"
#include "kj/string.h"
#include "troupe/runtime/os/own_fd.h"

namespace troupe {

// Returns the KJ exception for a connection that has ended. `doing` says what was tried.
inline kj::Exception Disconnected(const char* doing, int error) {
  return kj::Exception(kj::Exception::Type::DISCONNECTED, __FILE__, __LINE__,
                       kj::str(doing, ": ", ErrnoText(error)));
}

// Returns the KJ exception for a system call that has failed. `doing` says what was tried.
inline kj::Exception SystemFailure(const std::string& doing, int error) {
  return kj::Exception(kj::Exception::Type::FAILED, __FILE__, __LINE__,
                       kj::str(doing.c_str(), ": ", ErrnoText(error)));
}

}  // namespace troupe
