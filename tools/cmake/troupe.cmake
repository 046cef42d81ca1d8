# Functions that declare a layer (a library of troupe) or a program. docs/architecture.md
# lists the layers.

add_library(troupe_flags INTERFACE)
target_compile_options(troupe_flags INTERFACE -Wall -Wextra -Wpedantic)
# Lets troupe be linked into a shared library, at no cost for programs. Signal handlers read
# variables of their thread, which is safe only with this model.
target_compile_options(troupe_flags INTERFACE
  -fPIC -fno-semantic-interposition -ftls-model=initial-exec)
# Keeps the place of this clone out of __FILE__, so that all clones compile to the same (cached.sh).
target_compile_options(troupe_flags INTERFACE -fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=)
# Replaces a header of Cap'n Proto 0.9 that newer compilers reject: see compat/kj/string.h.
if(CapnProto_VERSION VERSION_LESS 1.0 AND
   (CMAKE_CXX_COMPILER_ID STREQUAL "Clang" OR CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 13))
  set(TROUPE_COMPAT ${PROJECT_SOURCE_DIR}/tools/cmake/compat)
  include_directories(BEFORE ${TROUPE_COMPAT})
endif()
set_property(GLOBAL PROPERTY TROUPE_CAPNP_IMPORTS ${CAPNP_INCLUDE_DIRECTORY})
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # Turns off warnings that are false alarms in g++ 12: about uninitialised values in coroutines,
  # and about copies in std::string and std::vector that overlap or overrun.
  target_compile_options(troupe_flags INTERFACE
    -Wno-maybe-uninitialized -Wno-restrict -Wno-array-bounds -Wno-stringop-overread -Wno-stringop-overflow)
  # g++ then collects its garbage only when it has used 1 GB, which saves a tenth of its time.
  target_compile_options(troupe_flags INTERFACE --param=ggc-min-heapsize=1048576)
else()
  # KJ's macros use statement expressions, which clang warns of.
  target_compile_options(troupe_flags INTERFACE -Wno-gnu-statement-expression-from-macro-expansion)
endif()
if(TROUPE_WERROR)
  target_compile_options(troupe_flags INTERFACE -Werror)
endif()
if(TROUPE_SANITIZE)
  target_compile_options(troupe_flags INTERFACE -fsanitize=${TROUPE_SANITIZE} -fno-omit-frame-pointer)
  target_link_options(troupe_flags INTERFACE -fsanitize=${TROUPE_SANITIZE})
  # Makes undefined behaviour end the program. Without this option the program would only print a
  # report, and the test would pass.
  target_compile_options(troupe_flags INTERFACE -fno-sanitize-recover=undefined)
  target_compile_definitions(troupe_flags INTERFACE _GLIBCXX_ASSERTIONS)
endif()
# KJ refuses an ExceptionCallback that is not on the real stack. Newer compilers' AddressSanitizer
# would move local variables elsewhere, to notice their use after a return.
if("${TROUPE_SANITIZE} ${CMAKE_CXX_FLAGS}" MATCHES "address")
  target_compile_options(troupe_flags INTERFACE
    $<IF:$<CXX_COMPILER_ID:GNU>,--param=asan-use-after-return=0,-fsanitize-address-use-after-return=never>)
endif()
find_program(MOLD mold)
if(MOLD AND PROJECT_IS_TOP_LEVEL AND NOT CMAKE_CROSSCOMPILING)
  target_link_options(troupe_flags INTERFACE -fuse-ld=mold)
endif()

# Compiles the headers in precompiled.h once, for use by every target.
file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/precompiled.cc CONTENT "")
function(troupe_precompiled_headers name)
  add_library(${name} OBJECT ${PROJECT_BINARY_DIR}/precompiled.cc)
  target_link_libraries(${name} PRIVATE CapnProto::capnp absl::flat_hash_map troupe_flags)
  target_precompile_headers(${name} PRIVATE ${ARGN})
endfunction()
troupe_precompiled_headers(troupe_precompiled ${PROJECT_SOURCE_DIR}/tools/cmake/precompiled.h)

# Looks for the programs capnp and capnpc-c++ by name, because the CMake targets for them in
# Debian's CapnProto package point to files that do not exist.
find_program(CAPNP_TOOL capnp REQUIRED)
find_program(CAPNPC_CXX capnpc-c++ REQUIRED)

# Compiles the sources of a target 12 at a time, as if they were one file. This saves time, because
# the compiler reads the headers only once for 12 sources. In return, no two sources of a folder may
# define the same name in an anonymous namespace. `./dev check` compiles each source by itself.
option(TROUPE_JOIN_SOURCES "Compile the sources of a library several at a time" ON)
function(troupe_join_sources target)
  if(TROUPE_JOIN_SOURCES)
    set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 12)
    # g++ treats joined sources as headers, and would warn about their anonymous namespaces.
    target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
  endif()
endfunction()

# From g++ 13 on, the precompiled header fits -O1 and -Og only with two flags that -O2 implies on x86.
include(CheckCXXCompilerFlag)
check_cxx_compiler_flag(-munroll-only-small-loops TROUPE_UNROLLS_SMALL_LOOPS)
if(TROUPE_UNROLLS_SMALL_LOOPS)
  set(TROUPE_IMPLIED_OPTIONS -munroll-only-small-loops -mvzeroupper)
endif()

# A whole library as one unit takes the least time from nothing, and the most after an edit. The gate
# builds the core in this way, too, so no two sources of a layer may define the same private name.
set(TROUPE_ONE_UNIT "" CACHE STRING "The layers that are compiled as one unit each, such as rpc;actors")

# Lets a large `target` join the sources of each folder, so that their templates are compiled once.
# Further arguments name folders whose code no call passes. They are compiled with -Os, which takes
# a fifth less time than -O2, although it cannot use the precompiled header.
function(troupe_join_by_folder target)
  get_target_property(sources ${target} SOURCES)
  list(FILTER sources INCLUDE REGEX "\\.(cc|c\\+\\+)$")
  list(LENGTH sources count)
  if(count LESS_EQUAL 12)
    return()
  endif()
  set_target_properties(${target} PROPERTIES UNITY_BUILD_MODE GROUP)
  foreach(source ${sources})
    cmake_path(GET source PARENT_PATH folder)
    cmake_path(GET folder FILENAME folder)
    string(MAKE_C_IDENTIFIER "in_${folder}" folder)
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${folder})
  endforeach()
  foreach(folder ${ARGN})
    set_source_files_properties(
      ${CMAKE_CURRENT_BINARY_DIR}/CMakeFiles/${target}.dir/Unity/unity_in_${folder}_cxx.cxx
      PROPERTIES COMPILE_OPTIONS $<$<CONFIG:Release>:-Os> SKIP_PRECOMPILE_HEADERS ON)
  endforeach()
endfunction()

# troupe_layer(name DEPENDS ... [SOURCES ...] [ROOMS ...] [ACTORS ...]): builds the current
# folder as a library. It has the schemas at the top of the folder, and all sources except those of
# tests, samples, command and mpi, or only the SOURCES. ACTORS are schemas for troupe_schema(), and
# not installed.
# CODECS are those schemas at the top that use the annotations of rpc/codec.capnp.
# If the layer's schemas lie elsewhere, SCHEMA_ROOT is the folder that has them as troupe/<name>/*.
#
# HEADERS are public: applications may include them. MODULE_HEADERS are for modules, also for those
# outside this tree. Both are installed, and all other headers are private. Without either list, the
# headers at the top of the folder are public. tools/tests/check_headers.py reads these lists, so
# write them without variables.
#
# Sources include the layer's headers as "troupe/<name>/x.h". Each layer has its own include
# directory, and sees only the directories of the layers that it depends on. So a layer cannot
# include headers of a higher layer. ROOMS lists the layer's sub-folders, and "." for the layer's
# top folder. A folder may include headers only from folders that come before it in ROOMS. COLD
# lists those of them that need not be fast, and are optimised less to shorten the build.
function(troupe_layer name)
  cmake_parse_arguments(ARG "" "SCHEMA_ROOT"
    "SOURCES;ROOMS;COLD;ACTORS;CODECS;DEPENDS;HEADERS;MODULE_HEADERS" ${ARGN})
  if(NOT ARG_SOURCES)
    file(GLOB_RECURSE ARG_SOURCES CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.cc)
    list(FILTER ARG_SOURCES EXCLUDE REGEX "^(tests|samples|command|mpi)/")
  endif()
  set(schema_dir ${CMAKE_CURRENT_SOURCE_DIR})
  if(ARG_SCHEMA_ROOT)
    set(schema_dir ${ARG_SCHEMA_ROOT}/troupe/${name})
  endif()
  file(GLOB schemas CONFIGURE_DEPENDS RELATIVE ${schema_dir} ${schema_dir}/*.capnp)
  set(root ${PROJECT_BINARY_DIR}/include/${name})
  file(MAKE_DIRECTORY ${root}/troupe)
  file(CREATE_LINK ${CMAKE_CURRENT_SOURCE_DIR} ${root}/troupe/${name} SYMBOLIC)
  add_library(troupe_${name} STATIC ${ARG_SOURCES})
  add_library(troupe::${name} ALIAS troupe_${name})
  target_link_libraries(troupe_${name} PUBLIC ${ARG_DEPENDS} PRIVATE $<BUILD_INTERFACE:troupe_flags>)
  # Lets programs leave out what they do not use.
  target_compile_options(troupe_${name} PRIVATE -ffunction-sections -fdata-sections)
  target_compile_features(troupe_${name} PUBLIC cxx_std_20)
  target_precompile_headers(troupe_${name} REUSE_FROM troupe_precompiled)
  set_target_properties(troupe_${name} PROPERTIES EXPORT_NAME ${name})
  troupe_join_sources(troupe_${name})
  target_include_directories(troupe_${name} PUBLIC
    $<BUILD_INTERFACE:${root}> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
  set_property(GLOBAL APPEND PROPERTY TROUPE_IMPORT_ROOTS ${root} ${ARG_SCHEMA_ROOT})
  if(ARG_SCHEMA_ROOT)
    troupe_schema_sources(troupe_${name} ${schema_dir} troupe/${name} ${schemas})
  elseif(schemas)
    troupe_schema_sources(troupe_${name} ${root}/troupe/${name} troupe/${name} ${schemas})
  endif()
  troupe_codec_sources(troupe_${name} ${root}/troupe/${name} troupe/${name} ${ARG_CODECS})
  if(ARG_ACTORS)
    troupe_schema(troupe_${name} ${ARG_ACTORS})
  endif()
  troupe_generate_early(troupe_${name})
  if(name IN_LIST TROUPE_ONE_UNIT)
    set_target_properties(troupe_${name} PROPERTIES UNITY_BUILD_BATCH_SIZE 0)
  else()
    troupe_join_by_folder(troupe_${name} ${ARG_COLD})
  endif()
  if(TROUPE_INSTALL)
    set(declared ${ARG_HEADERS} ${ARG_MODULE_HEADERS})
    list(TRANSFORM schemas PREPEND ${schema_dir}/)
    troupe_install_layer(${name} ${root} "${declared}" ${schemas})
  endif()
  if(TROUPE_CHECK)
    troupe_check_headers(${name} ${root})
  endif()
  if(ARG_ROOMS AND TROUPE_TESTS)
    add_test(NAME ${name}_rooms_test
      COMMAND ${PROJECT_SOURCE_DIR}/tools/cmake/check_rooms.sh ${root}/troupe ${name} ${ARG_ROOMS})
    set_tests_properties(${name}_rooms_test PROPERTIES LABELS core)
  endif()
endfunction()

# Generates C++ for the schemas of `target`. The target, and all targets that link it, can then
# include "<prefix>/x.capnp.h". Schemas may import "/troupe/<layer>/x.capnp" and "/capnp/c++.capnp".
function(troupe_schema_sources target source_dir prefix)
  get_property(roots GLOBAL PROPERTY TROUPE_IMPORT_ROOTS)
  set(out ${PROJECT_BINARY_DIR}/schema/${target})
  set(imports "")
  foreach(root ${roots})
    list(APPEND imports -I${root})
  endforeach()
  foreach(schema ${ARGN})
    set(generated ${out}/${prefix}/${schema}.c++ ${out}/${prefix}/${schema}.h)
    add_custom_command(
      OUTPUT ${generated}
      COMMAND ${CMAKE_COMMAND} -E make_directory ${out}/${prefix}
      COMMAND ${CAPNP_TOOL} compile
              -o${CAPNPC_CXX}:${out}/${prefix}
              --src-prefix=${source_dir} ${imports} -I${CAPNP_INCLUDE_DIRECTORY} ${source_dir}/${schema}
      DEPENDS ${source_dir}/${schema}
      COMMENT "Generating ${prefix}/${schema}.h"
      VERBATIM)
    target_sources(${target} PRIVATE ${generated})
  endforeach()
  target_include_directories(${target} PUBLIC $<BUILD_INTERFACE:${out}>)
endfunction()

# Also generates "<prefix>/x.codec.h", for schemas that were passed to troupe_schema_sources().
function(troupe_codec_sources target source_dir prefix)
  get_property(imports GLOBAL PROPERTY TROUPE_IMPORT_ROOTS)
  list(TRANSFORM imports PREPEND -I)
  set(out ${PROJECT_BINARY_DIR}/schema/${target}/${prefix})
  list(TRANSFORM ARGN PREPEND ${source_dir}/ OUTPUT_VARIABLE schemas)
  foreach(schema ${schemas})
    cmake_path(GET schema STEM base)
    set(generated ${out}/${base}.codec.c++ ${out}/${base}.codec.h)
    add_custom_command(
      OUTPUT ${generated}
      COMMAND ${CMAKE_COMMAND} -E make_directory ${out}
      COMMAND ${CMAKE_COMMAND} -E env TROUPE_CODECS=1 TROUPE_SCHEMA_ROOT=${source_dir}
              ${CAPNP_TOOL} compile -o$<TARGET_FILE:troupe::capnpc-troupe>:${out}
              --src-prefix=${source_dir} ${imports} -I${CAPNP_INCLUDE_DIRECTORY} ${schema}
      DEPENDS ${schemas} troupe::capnpc-troupe
      COMMENT "Generating ${prefix}/${base}.codec.h"
      VERBATIM)
    target_sources(${target} PRIVATE ${generated})
  endforeach()
endfunction()

# Lets the build generate the sources of `target` at its start. Otherwise, CMake generates them only
# after all libraries that the target links are complete, and a core is idle at the end of each
# library. Call this function after all sources were added to the target.
function(troupe_generate_early target)
  get_target_property(sources ${target} SOURCES)
  set(generated "")
  foreach(source ${sources})
    get_source_file_property(is_generated ${source} GENERATED)
    if(is_generated)
      list(APPEND generated ${source})
    endif()
  endforeach()
  add_custom_target(${target}_generated DEPENDS ${generated})
  add_dependencies(${target} ${target}_generated)
endfunction()

# Generates C++ for the schemas of a program or a test. For "dir/x.capnp", its sources include
# "x.capnp.h".
function(troupe_program_schemas target)
  foreach(schema ${ARGN})
    get_filename_component(directory ${schema} DIRECTORY)
    get_filename_component(file ${schema} NAME)
    troupe_schema_sources(${target} ${CMAKE_CURRENT_SOURCE_DIR}/${directory} "." ${file})
  endforeach()
endfunction()

# troupe_program(name SOURCES ... SCHEMAS ... DEPENDS ...): builds an executable in build/bin.
function(troupe_program name)
  cmake_parse_arguments(ARG "" "" "SOURCES;SCHEMAS;DEPENDS" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE ${ARG_DEPENDS} troupe_flags)
  target_precompile_headers(${name} REUSE_FROM troupe_precompiled)
  troupe_join_sources(${name})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
  troupe_program_schemas(${name} ${ARG_SCHEMAS})
endfunction()
