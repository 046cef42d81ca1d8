# Installs the public headers, and the headers that these include. Runs as part of
# `cmake --install`, so that you need not configure again after changing an #include.
#
# `open`: the public headers. `roots`: the include directories of all layers. `to`: the
# include directory, relative to the install prefix.

cmake_policy(VERSION 3.24)

set(found ${open})
while(open)
  list(POP_FRONT open name)
  get_filename_component(directory ${name} DIRECTORY)
  list(TRANSFORM roots APPEND /${name} OUTPUT_VARIABLE places)
  file(GLOB headers ${places})
  foreach(header ${headers})
    file(INSTALL ${header} DESTINATION ${CMAKE_INSTALL_PREFIX}/${to}/${directory})
    file(STRINGS ${header} lines REGEX "^#include (\"[a-z_]+[.]capnp|.troupe/.*)[.]h")
    foreach(line ${lines})
      string(REGEX REPLACE "^#include .([^\">]*).*" "\\1" included "${line}")
      if(NOT included MATCHES "^troupe/")
        set(included ${directory}/${included})
      endif()
      if(NOT included IN_LIST found)
        list(APPEND found ${included})
        list(APPEND open ${included})
      endif()
    endforeach()
  endforeach()
endwhile()
