// StartGuestThread(): starts a thread of troupe inside a program that handles its own signals.
#pragma once

#include <functional>
#include <string>
#include <thread>

namespace troupe {

// The thread, and all that it starts, block every signal but those of crashes and profilers. So the
// program's threads get them, and a write to a closed connection ends nothing.
std::thread StartGuestThread(std::string name, std::function<void()> body);

}  // namespace troupe
