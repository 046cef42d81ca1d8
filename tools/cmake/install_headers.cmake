# Installs the headers that are directly in the layers' folders, and the headers that these include.
# Runs as part of `cmake --install`, so that you need not configure again after changing an
# #include.
#
# `roots`: the include directories of all layers. `to`: the include directory, relative to the
# install prefix.

cmake_policy(VERSION 3.24)

# Generated code includes these two headers.
set(open troupe/actors/calls/generated.h troupe/actors/calls/any_capability.h)
foreach(root ${roots})
  file(GLOB headers RELATIVE ${root} ${root}/troupe/*/*.h)
  list(APPEND open ${headers})
endforeach()
set(found ${open})
while(open)
  list(POP_FRONT open header)
  foreach(root ${roots})
    if(NOT EXISTS ${root}/${header})
      continue()
    endif()
    get_filename_component(directory ${header} DIRECTORY)
    file(INSTALL ${root}/${header} DESTINATION ${CMAKE_INSTALL_PREFIX}/${to}/${directory})
    file(STRINGS ${root}/${header} lines REGEX "^#include \"troupe/.*/.*/.*[.]h\"")
    foreach(line ${lines})
      string(REGEX REPLACE "^#include \"(.*)\".*" "\\1" included ${line})
      if(NOT included IN_LIST found)
        list(APPEND found ${included})
        list(APPEND open ${included})
      endif()
    endforeach()
  endforeach()
endwhile()
