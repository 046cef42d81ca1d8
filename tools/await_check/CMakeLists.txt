# The check of what g++ makes of co_await: see the script cc1plus. It is built with every compiler,
# because the users of an installed copy may have another one.
set(folder ${PROJECT_BINARY_DIR}/await_check)
configure_file(cc1plus ${folder}/cc1plus COPYONLY)

# All other targets wait for this program. So it is one unit, without precompiled headers, and it is
# really built also in the preset `check`.
add_executable(check-awaits dump.cc flow.cc main.cc statements.cc syntax.cc)
target_compile_options(check-awaits PRIVATE -Wall -Wextra -Wpedantic -O1)
set_target_properties(check-awaits PROPERTIES UNITY_BUILD ON RUNTIME_OUTPUT_DIRECTORY $<1:${folder}>
  CXX_COMPILER_LAUNCHER "${TROUPE_REAL_LAUNCHER}" CXX_LINKER_LAUNCHER "")

# clang accepts -B, too, and finds nothing there. So tools such as clangd can read the commands.
set(installed ${CMAKE_INSTALL_LIBDIR}/troupe/await_check)
set(either $<BUILD_INTERFACE:${folder}>$<INSTALL_INTERFACE:$<INSTALL_PREFIX>/${installed}>)
set(option $<$<COMPILE_LANGUAGE:CXX>:-B${either}>)
if(CMAKE_CROSSCOMPILING)
  message(STATUS "A cross-compilation cannot check what g++ makes of co_await. Build the same "
    "sources natively, too, or use clang++-16.")
  set(option $<INSTALL_INTERFACE:$<$<COMPILE_LANGUAGE:CXX>:-B$<INSTALL_PREFIX>/${installed}>>)
endif()
target_compile_options(troupe_runtime PUBLIC ${option})
# With this option, clang rejects a missing co_return. Both compilers then also reject a function
# that returns a Task, but has neither co_await nor any return, and would crash.
target_compile_options(troupe_runtime PUBLIC $<$<COMPILE_LANGUAGE:CXX>:-Werror=return-type>)
add_dependencies(troupe_runtime check-awaits)
if(TROUPE_INSTALL)
  install(PROGRAMS cc1plus DESTINATION ${installed} COMPONENT troupe)
  install(TARGETS check-awaits RUNTIME DESTINATION ${installed} COMPONENT troupe)
endif()
