// ReportCrashesTo(): lets the process of a rank send its stack to the node when it crashes.
#pragma once

namespace troupe {

// Handles those fatal signals that have no handler yet. The process still dies of them.
void ReportCrashesTo(int channel);

}  // namespace troupe
