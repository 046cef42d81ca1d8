# Tests of the Debian packages (tools/cmake/packages.cmake), on machines with Debian's tools.
find_program(TROUPE_dpkg_shlibdeps dpkg-shlibdeps)
find_program(TROUPE_file file)
if(NOT TROUPE_dpkg_shlibdeps OR NOT TROUPE_file OR TROUPE_SANITIZE)
  message(STATUS "The tests of the Debian packages are left out: they need the Debian packages dpkg-dev "
    "and file, and a build without sanitizer")
  return()
endif()
add_test(NAME packages_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/packages_test.sh ${PROJECT_BINARY_DIR})
set_tests_properties(packages_test PROPERTIES LABELS tools TIMEOUT 300)
