// A node that stores files for `troupe files put|get|ls|rm`. Start it with --data-dir.
// See modules/compute/docs/blobs.md.
#include "troupe/compute/program.h"

int main(int argc, char** argv) { return troupe::Program().Files().Run(argc, argv); }
