# Installs the public headers, those for modules, and the headers that these include. Runs as part
# of `cmake --install`, so that you need not configure again after changing an #include.
#
# A private header that is installed only because another one includes it goes to troupe/detail/,
# and the #include lines of the installed copies are changed to find it there. So no program can
# depend on it by accident. Headers that Cap'n Proto has generated stay beside their schemas, where
# the code that it generates for users looks for them.
#
# `declared`: the public headers and those for modules. `roots`: the include directories of all
# layers. `to`: the include directory, relative to the install prefix.

cmake_policy(VERSION 3.24)

function(troupe_installed_name result name)
  if(NOT name IN_LIST declared AND NOT name MATCHES "[.]capnp[.]h$")
    string(REGEX REPLACE "^troupe/(.*)" "troupe/detail/\\1" name ${name})
  endif()
  set(${result} ${name} PARENT_SCOPE)
endfunction()

set(open ${declared})
set(found ${declared})
while(open)
  list(POP_FRONT open name)
  troupe_installed_name(installed ${name})
  get_filename_component(directory ${installed} DIRECTORY)
  list(TRANSFORM roots APPEND /${name} OUTPUT_VARIABLE places)
  file(GLOB headers ${places})
  foreach(header ${headers})
    file(INSTALL ${header} DESTINATION ${CMAKE_INSTALL_PREFIX}/${to}/${directory})
    file(READ ${header} original)
    set(text "${original}")
    string(REGEX MATCHALL "\n#include (\"[a-z_]+[.]capnp|.troupe/[^\">]*)[.]h" lines "${text}")
    foreach(line ${lines})
      string(REGEX REPLACE "\n#include ." "" included "${line}")
      if(included MATCHES "^troupe/")
        troupe_installed_name(moved ${included})
        string(REPLACE "#include \"${included}\"" "#include \"${moved}\"" text "${text}")
      else()
        set(included ${directory}/${included})
      endif()
      if(NOT included IN_LIST found)
        list(APPEND found ${included})
        list(APPEND open ${included})
      endif()
    endforeach()
    if(NOT text STREQUAL original)
      file(WRITE $ENV{DESTDIR}${CMAKE_INSTALL_PREFIX}/${to}/${installed} "${text}")
    endif()
  endforeach()
endwhile()
