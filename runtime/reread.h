// Reread() and KeepRereading(): follow files that change while a process runs, such as keys.
//
// For one event loop only.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "troupe/runtime/host.h"

namespace troupe {

// Calls `read` on a thread for files, and then `take` with its result on this loop. `read` must own
// all that it uses, because it may still run after the promise is dropped.
template <typename Read, typename Take>
kj::Promise<void> Reread(Host& host, Read read, Take take) {
  auto found = std::make_shared<decltype(read())>();
  return host.OffloadRead([found, read = std::move(read)] { *found = read(); })
      .then([found, take = std::move(take)] { take(std::move(*found)); });
}

// Calls `look` again and again, with `pause` in between. If `look` fails, logs a warning and goes
// on. Never resolves.
kj::Promise<void> KeepRereading(Host& host, kj::Duration pause,
                                std::function<kj::Promise<void>()> look);

}  // namespace troupe
