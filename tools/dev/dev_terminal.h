// The terminal of `troupe dev`: its own lines among the logs of the nodes, and Ctrl-C.
#pragma once

#include <string>

namespace troupe {

// Prints a line to the standard output, in bold if that is a terminal.
void SayAsDev(const std::string& text);

// Keeps SIGINT and SIGTERM for PauseUnlessStopped(). Call it before any thread starts.
void HoldStopSignals();
// Waits for a moment. Returns false if one of these signals has arrived.
bool PauseUnlessStopped();

}  // namespace troupe
