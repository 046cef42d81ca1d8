# troupe_precompile(TARGET [OTHER...]): compiles troupe's headers once for TARGET, and no longer for
# each of its sources. The OTHER targets use the same result, so they need the same compiler options.
#
# Call it after target_link_libraries(). If TARGET links troupe::testing, the headers of the test kit
# and of GoogleMock are compiled, too. It pays from the third compilation of a source on.
function(troupe_precompile target)
  set(headers troupe/actors/main.h troupe/actors/calls/generated.h)
  get_target_property(libraries ${target} LINK_LIBRARIES)
  if("troupe::testing" IN_LIST libraries)
    list(APPEND headers troupe/testing/fuzzer.h)
  endif()
  if(libraries MATCHES "GTest::gmock")
    list(APPEND headers gmock/gmock.h)
  endif()
  list(TRANSFORM headers REPLACE ".+" "$<$<COMPILE_LANGUAGE:CXX>:<\\0$<ANGLE-R>>")
  target_precompile_headers(${target} PRIVATE ${headers})
  foreach(other ${ARGN})
    target_precompile_headers(${other} REUSE_FROM ${target})
  endforeach()
endfunction()
