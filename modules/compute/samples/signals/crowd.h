// The crowd: 100 volunteers in one process. Each has its own connections to the cluster.
//
// 60 volunteers are honest. 30 are flaky: they vanish in the middle of their tasks, and come back
// later. 10 lie: they report a signal in every chunk.
#pragma once

namespace troupe::samples {

// Runs the crowd until SIGINT or SIGTERM, and returns the exit code.
int RunCrowd(int argc, char** argv);

}  // namespace troupe::samples
