# troupe::mpi, a shared library without KJ. In the build and when installed, lib/troupe/mpi looks
# like the prefix of any other MPI, and so stays out of the way of those.
set(home lib/troupe/mpi)
set(built ${PROJECT_BINARY_DIR}/${home})

file(GLOB sources CONFIGURE_DEPENDS *.cc ../ranks/*.cc)
add_library(troupe_mpi SHARED ${sources})
add_library(troupe::mpi ALIAS troupe_mpi)
troupe_join_sources(troupe_mpi)
set_source_files_properties(fenced_open.cc ../ranks/file_streams.cc
  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
# As one file, the compiler can inline the messenger into the calls.
set_target_properties(troupe_mpi PROPERTIES EXPORT_NAME mpi UNITY_BUILD_BATCH_SIZE 0
  LIBRARY_OUTPUT_DIRECTORY ${built}/lib INSTALL_RPATH_USE_LINK_PATH ON)
target_compile_options(troupe_mpi PRIVATE $<$<CONFIG:Release>:-O3>)
target_include_directories(troupe_mpi
  PUBLIC $<BUILD_INTERFACE:${built}/include> $<INSTALL_INTERFACE:${home}/include>
  PRIVATE ${PROJECT_BINARY_DIR}/include/compute ${PROJECT_BINARY_DIR}/include/runtime)
target_link_libraries(troupe_mpi PRIVATE $<BUILD_INTERFACE:troupe_flags> absl::strings absl::time
  absl::symbolize absl::stacktrace OpenSSL::SSL Threads::Threads ${CMAKE_DL_LIBS})

# The library exports only the functions of mpi.h, and for profilers each MPI_X also as PMPI_X.
file(READ include/mpi.h header)
string(REGEX MATCHALL "\n[A-Za-z_]+ MPI_[A-Za-z_]+\\([^)]*\\)" functions "${header}")
string(REGEX REPLACE " (MPI_[A-Za-z_]+\\()" " P\\1" declarations "${functions};\n")
file(CONFIGURE OUTPUT ${built}/include/mpi_profiling.h CONTENT "@declarations@")
list(TRANSFORM functions REPLACE "[^ ]+ ([A-Za-z_]+).*" "LINKER:--defsym=P\\1=\\1")
# file_streams.h explains the names from libstdc++, and fenced_open.cc those from the C library.
set(interposed "_ZNSt12__basic_fileIcE[CD]1E*; _ZNSt13basic_filebufIcSt11char_traitsIcEEC1EOS2_;")
string(APPEND interposed " open; open64; fopen; fopen64;")
file(CONFIGURE OUTPUT exports CONTENT "{ global: MPI*; PMPI*; ${interposed} local: *; };\n")
target_link_options(troupe_mpi PRIVATE ${functions}
  LINKER:--version-script=${CMAKE_CURRENT_BINARY_DIR}/exports,-Bsymbolic-functions,--as-needed)

foreach(header mpi.h mpi_constants.h mpi_missing.h)
  configure_file(include/${header} ${built}/include/${header} COPYONLY)
endforeach()
configure_file(troupe_checkpoints.py ${built}/python/troupe_checkpoints.py COPYONLY)
configure_file(wrapper.sh ${built}/bin/mpicc COPYONLY)
foreach(name mpicxx mpic++ mpiCC mpiexec mpirun)
  file(CREATE_LINK mpicc ${built}/bin/${name} SYMBOLIC)
endforeach()
file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/bin ${built}/lib)
file(CREATE_LINK libtroupe_mpi.so ${built}/lib/libmpi.so SYMBOLIC)  # For -lmpi in Makefiles.
foreach(name mpicc mpicxx mpiexec)
  file(CREATE_LINK ../${home}/bin/${name} ${PROJECT_BINARY_DIR}/bin/troupe-${name} SYMBOLIC)
  list(APPEND commands ${PROJECT_BINARY_DIR}/bin/troupe-${name})
endforeach()

if(TROUPE_INSTALL)
  install(TARGETS troupe_mpi EXPORT troupe LIBRARY DESTINATION ${home}/lib COMPONENT troupe)
  install(DIRECTORY ${built}/ DESTINATION ${home} USE_SOURCE_PERMISSIONS COMPONENT troupe
    PATTERN libtroupe_mpi.so EXCLUDE)
  install(FILES ${commands} DESTINATION bin COMPONENT troupe)
endif()
