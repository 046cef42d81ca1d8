// troupe-nas: `troupe run -n 8 --team cg troupe-nas` runs the NAS kernel CG with 8 ranks.
#include "nas.h"
#include "troupe/compute/program.h"

int main(int argc, char** argv) {
  troupe::Program program;
  program.Team("ep", troupe::samples::NasEp);
  program.Team("is", troupe::samples::NasIs);
  program.Team("cg", troupe::samples::NasCg);
  program.Team("mg", troupe::samples::NasMg);
  program.Team("ft", troupe::samples::NasFt);
  return program.Run(argc, argv);
}
