# The compiler and the oldest C library of recipe.yaml. rattler-build reads this file by itself.
c_compiler: [gcc]
c_compiler_version: [15]
cxx_compiler: [gxx]
cxx_compiler_version: [15]
c_stdlib: [sysroot]
c_stdlib_version: ["2.34"]
