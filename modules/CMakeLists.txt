# Builds the modules that TROUPE_MODULES names, and those that they need.

# troupe_module(name [MODULES ...] [PACKAGES ...] ...): builds the current folder as troupe::<name>.
# MODULES are the other modules that it needs, and PACKAGES the names that pkg-config has for its
# DEPENDS. PRIVATE_INCLUDES lists the private headers of other layers that it includes. Each of them
# ties the module to this tree, so the list should only shrink. Further arguments are those of
# troupe_layer().
function(troupe_module name)
  cmake_parse_arguments(ARG "" "SCHEMA_ROOT"
    "MODULES;PACKAGES;DEPENDS;ROOMS;ACTORS;CODECS;HEADERS;MODULE_HEADERS;PRIVATE_INCLUDES" ${ARGN})
  troupe_add_modules(${ARG_MODULES})
  list(APPEND ARG_MODULES actors)
  list(TRANSFORM ARG_MODULES PREPEND troupe:: OUTPUT_VARIABLE libraries)
  list(TRANSFORM ARG_MODULES PREPEND troupe- OUTPUT_VARIABLE packages)
  troupe_layer(${name} DEPENDS ${libraries} ${ARG_DEPENDS} ROOMS ${ARG_ROOMS} ACTORS ${ARG_ACTORS}
    CODECS ${ARG_CODECS} HEADERS ${ARG_HEADERS} MODULE_HEADERS ${ARG_MODULE_HEADERS}
    SCHEMA_ROOT ${ARG_SCHEMA_ROOT})
  set_property(TARGET troupe_${name} PROPERTY TROUPE_REQUIRES ${packages} ${ARG_PACKAGES})
  set_property(GLOBAL APPEND PROPERTY TROUPE_BUILT_MODULES ${name})
endfunction()

function(troupe_add_modules)
  foreach(module ${ARGN})
    if(NOT module IN_LIST known_modules)
      message(FATAL_ERROR "TROUPE_MODULES names \"${module}\"; there are: ${known_modules}")
    elseif(NOT TARGET troupe_${module})
      add_subdirectory(${PROJECT_SOURCE_DIR}/modules/${module} ${PROJECT_BINARY_DIR}/modules/${module})
    endif()
  endforeach()
endfunction()

function(troupe_add_tests_of_modules)
  file(GLOB lists RELATIVE ${PROJECT_SOURCE_DIR} modules/*/samples/CMakeLists.txt
    modules/*/tests/CMakeLists.txt)
  foreach(list ${lists})
    string(REGEX MATCH "modules/([a-z_]+)/[a-z]+" folder ${list})
    set(TROUPE_TEST_LABEL ${CMAKE_MATCH_1})
    add_subdirectory(${folder})
  endforeach()
endfunction()

file(GLOB known_modules CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} */CMakeLists.txt)
list(TRANSFORM known_modules REPLACE "/.*" "")
if(TROUPE_MODULES STREQUAL "every")
  set(TROUPE_MODULES ${known_modules})
endif()
troupe_add_modules(${TROUPE_MODULES})
