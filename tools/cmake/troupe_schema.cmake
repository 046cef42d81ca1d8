# troupe_schema(TARGET FILE...): generates C++ for schemas with actors, and compiles it into TARGET.
#
# For bank.capnp, TARGET and all targets that link it can include "bank.troupe.h". This header has
# the actor base classes and refs for interfaces with $Troupe.actor, and the code that Cap'n Proto
# itself generates. For dir/bank.capnp, both "bank.troupe.h" and "dir/bank.troupe.h" work.
#
# A schema may import "/troupe/actors/troupe.capnp" and "/capnp/c++.capnp". It may import other
# schemas by a path relative to itself, or by a path that starts with "/" and is relative to the
# current source directory. Also pass each imported schema of yours to troupe_schema(), for the same
# TARGET or for a target that TARGET links.
#
# The variables CAPNP_TOOL and CAPNPC_CXX must name the programs capnp and capnpc-c++. The target
# troupe::capnpc-troupe must exist.
function(troupe_schema target)
  get_property(roots GLOBAL PROPERTY TROUPE_IMPORT_ROOTS)
  get_property(capnp_imports GLOBAL PROPERTY TROUPE_CAPNP_IMPORTS)
  set(out ${CMAKE_CURRENT_BINARY_DIR}/schema/${target})
  set(files "")
  foreach(schema ${ARGN})
    get_filename_component(schema ${schema} ABSOLUTE)
    list(APPEND files ${schema})
  endforeach()
  set(includes ${out})
  # Adds the cure to the compiler's error for a type such as Troupe.Map(Text, UInt64).
  string(CONCAT explain [[said=`"$@" 2>&1` || ! printf '%s\n' "$said" | sed >&2 ]]
    [['s/can be used as generic parameters\./& In Troupe.Map, Set and Optional, write ]]
    [[Troupe.BoxedUInt64 for UInt64, and so on. For an enum, see $Troupe.boxed./']])
  foreach(schema ${files})
    set(root ${CMAKE_CURRENT_SOURCE_DIR})
    file(RELATIVE_PATH name ${root} ${schema})
    if(name MATCHES "^\\.\\./")
      get_filename_component(root ${schema} DIRECTORY)
      get_filename_component(name ${schema} NAME)
    endif()
    get_filename_component(folder ${out}/${name} DIRECTORY)
    string(REGEX REPLACE "\\.capnp$" "" base ${out}/${name})
    set(imports "")
    foreach(import ${root} ${roots} ${capnp_imports})
      list(APPEND imports -I${import})
    endforeach()
    set(generated ${out}/${name}.c++ ${out}/${name}.h ${base}.troupe.h ${base}.troupe-inl.h)
    add_custom_command(
      OUTPUT ${generated}
      COMMAND ${CMAKE_COMMAND} -E make_directory ${out}
      COMMAND ${CMAKE_COMMAND} -E env --unset=PWD  # capnp warns if make has left it behind.
              TROUPE_CAPNPC_CXX=${CAPNPC_CXX} TROUPE_SCHEMA_ROOT=${root}
              sh -c "${explain}" sh
              ${CAPNP_TOOL} compile -o$<TARGET_FILE:troupe::capnpc-troupe>:${out}
              --src-prefix=${root} ${imports} ${schema}
      DEPENDS ${files} troupe::capnpc-troupe
      COMMENT "Generating ${name} for ${target}"
      VERBATIM)
    target_sources(${target} PRIVATE ${generated})
    list(APPEND includes ${folder})
  endforeach()
  list(REMOVE_DUPLICATES includes)
  target_include_directories(${target} PUBLIC "$<BUILD_INTERFACE:${includes}>")
endfunction()
