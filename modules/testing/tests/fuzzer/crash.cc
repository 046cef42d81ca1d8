// The only source of the test with debug information. The test knows the line of the crash.
#include <cstdlib>

void CrashInLineFour() { std::abort(); }
