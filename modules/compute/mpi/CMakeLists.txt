# troupe::mpi, the library for checkpoints: a shared one, without KJ and without an MPI. In the build
# and when installed, lib/troupe/mpi looks like the prefix of an MPI, whose wrappers call the real ones.
set(home lib/troupe/mpi)
set(built ${PROJECT_BINARY_DIR}/${home})

file(GLOB sources CONFIGURE_DEPENDS *.cc ../ranks/*.cc ../output/*.cc)
list(FILTER sources EXCLUDE REGEX "/publish\\.cc$")
add_library(troupe_mpi SHARED ${sources})
add_library(troupe::mpi ALIAS troupe_mpi)
troupe_join_sources(troupe_mpi)
set_source_files_properties(../output/file_sums.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
set_target_properties(troupe_mpi PROPERTIES EXPORT_NAME mpi UNITY_BUILD_BATCH_SIZE 0
  LIBRARY_OUTPUT_DIRECTORY ${built}/lib INSTALL_RPATH_USE_LINK_PATH ON)
target_include_directories(troupe_mpi
  INTERFACE $<BUILD_INTERFACE:${built}/include> $<INSTALL_INTERFACE:${home}/include>
  PRIVATE ${PROJECT_BINARY_DIR}/include/compute ${PROJECT_BINARY_DIR}/include/runtime)
target_include_directories(troupe_mpi SYSTEM PRIVATE ${XXHASH_INCLUDE_DIR})
target_link_libraries(troupe_mpi PRIVATE $<BUILD_INTERFACE:troupe_flags> absl::strings absl::time
  absl::symbolize absl::stacktrace ${CMAKE_DL_LIBS})
file(CONFIGURE OUTPUT exports CONTENT "{ global: MPIX_*; local: *; };\n")
target_link_options(troupe_mpi PRIVATE
  LINKER:--version-script=${CMAKE_CURRENT_BINARY_DIR}/exports,--as-needed)

foreach(header mpi.h troupe_checkpoints.h troupe_checkpoints.f90)
  configure_file(include/${header} ${built}/include/${header} COPYONLY)
endforeach()
configure_file(troupe_checkpoints.py ${built}/python/troupe_checkpoints.py COPYONLY)
configure_file(wrapper.sh ${built}/bin/mpicc COPYONLY)
foreach(name mpicxx mpic++ mpiCC mpif90 mpifort mpiexec mpirun)
  file(CREATE_LINK mpicc ${built}/bin/${name} SYMBOLIC)
endforeach()
file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
foreach(name mpicc mpicxx mpif90 mpiexec)
  file(CREATE_LINK ../${home}/bin/${name} ${PROJECT_BINARY_DIR}/bin/troupe-${name} SYMBOLIC)
  list(APPEND commands ${PROJECT_BINARY_DIR}/bin/troupe-${name})
endforeach()

if(TROUPE_INSTALL)
  install(TARGETS troupe_mpi EXPORT troupe LIBRARY DESTINATION ${home}/lib COMPONENT troupe)
  install(DIRECTORY ${built}/ DESTINATION ${home} USE_SOURCE_PERMISSIONS COMPONENT troupe
    PATTERN libtroupe_mpi.so EXCLUDE PATTERN __pycache__ EXCLUDE)
  install(FILES ${commands} DESTINATION bin COMPONENT troupe)
endif()

# The MPI of the samples and tests that exchange messages. Without one, they are left out.
if(TROUPE_TESTS)
  find_package(MPI QUIET COMPONENTS C)
  if(MPI_C_FOUND)
    add_library(troupe_with_mpi INTERFACE)
    target_include_directories(troupe_with_mpi SYSTEM INTERFACE ${MPI_C_INCLUDE_DIRS})
    target_compile_definitions(troupe_with_mpi INTERFACE OMPI_SKIP_MPICXX MPICH_SKIP_MPICXX)
    target_link_libraries(troupe_with_mpi INTERFACE troupe_mpi ${MPI_C_LIBRARIES})
    if(TROUPE_CHECK)  # Lets `./dev lint` check the header itself, and not its copy.
      target_include_directories(troupe_with_mpi INTERFACE include)
    endif()
  else()
    message(STATUS "There is no MPI, so its samples and tests are left out")
  endif()
endif()
