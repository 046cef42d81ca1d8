# The preset `check` proves that each source and each header compiles by itself. It generates no
# code, so its programs are empty files. `./dev check` builds only its object files.

# Returns in `result` whether x.cc begins with `header`, which is x.h. Such a source already proves
# that the header compiles by itself.
function(troupe_source_begins_with result root header)
  string(REGEX REPLACE "[.]h$" ".cc" source ${root}/${header})
  set(first "")
  if(EXISTS ${source})
    file(STRINGS ${source} first REGEX "^#include" LIMIT_COUNT 1)
  endif()
  string(COMPARE EQUAL "${first}" "#include \"${header}\"" equal)
  set(${result} ${equal} PARENT_SCOPE)
endfunction()

# Compiles each header of the layer `name` by itself. Users compile the public headers without our
# precompiled headers, and so does this check.
function(troupe_check_headers name root)
  file(GLOB_RECURSE headers FOLLOW_SYMLINKS CONFIGURE_DEPENDS RELATIVE ${root}
    ${root}/troupe/${name}/*.h)
  list(FILTER headers EXCLUDE REGEX "/(tests|samples|command|mpi)/")
  if(NOT headers)
    return()
  endif()
  set(target troupe_${name}_headers)
  add_library(${target} OBJECT)
  target_link_libraries(${target} PRIVATE troupe_${name} troupe_flags)
  target_precompile_headers(${target} REUSE_FROM troupe_precompiled)
  foreach(header ${headers})
    set(source ${CMAKE_CURRENT_BINARY_DIR}/headers/${header}.cc)
    if(header MATCHES "^troupe/${name}/[^/]+$")
      set_source_files_properties(${source} PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
    else()
      troupe_source_begins_with(proven ${root} ${header})
      if(proven)
        continue()
      endif()
    endif()
    file(CONFIGURE OUTPUT ${source} CONTENT "#include \"${header}\"\n")
    target_sources(${target} PRIVATE ${source})
  endforeach()
endfunction()
