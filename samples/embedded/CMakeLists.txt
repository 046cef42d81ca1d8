# troupe inside programs that have their own threads. Each is built if its library is installed.
add_library(embedded_counter STATIC)
troupe_schema(embedded_counter ../counter/counter.capnp)
target_include_directories(embedded_counter PUBLIC .)
target_link_libraries(embedded_counter PUBLIC troupe::actors PRIVATE troupe_flags)

troupe_program(troupe-in-threads SOURCES threads.cc DEPENDS embedded_counter)
troupe_program(troupe-alarm SOURCES alarm.cc DEPENDS embedded_counter)
if(CMAKE_CROSSCOMPILING)
  return()
endif()

include(CheckIncludeFileCXX)
check_include_file_cxx(asio/version.hpp HAVE_ASIO)
if(HAVE_ASIO)
  troupe_program(troupe-in-asio SOURCES asio.cc DEPENDS embedded_counter)
else()
  unset(HAVE_ASIO CACHE)  # It may be installed later.
endif()

pkg_check_modules(GRPC QUIET IMPORTED_TARGET grpc++ protobuf)
find_program(GRPC_PLUGIN grpc_cpp_plugin)
if(GRPC_FOUND AND GRPC_PLUGIN AND NOT TROUPE_SANITIZE)
  set(generated visits.pb.cc visits.grpc.pb.cc)
  add_custom_command(OUTPUT ${generated} visits.pb.h visits.grpc.pb.h DEPENDS visits.proto VERBATIM
    COMMAND protoc -I${CMAKE_CURRENT_SOURCE_DIR} --cpp_out=. --grpc_out=.
            --plugin=protoc-gen-grpc=${GRPC_PLUGIN} visits.proto)
  troupe_program(troupe-in-grpc SOURCES grpc.cc ${generated} DEPENDS embedded_counter PkgConfig::GRPC)
  set_target_properties(troupe-in-grpc PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)  # It has other macros.
  target_include_directories(troupe-in-grpc SYSTEM PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
endif()
