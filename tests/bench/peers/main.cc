// bench peer: runs the echo servers with which troupe is compared.
#include <cstdio>
#include <string_view>

#include "echo_peer.h"

int main(int argc, char** argv) {
  const std::string_view kind = argc == 2 ? argv[1] : "";
  if (kind == "capnp") return ServeCapnpEcho();
  if (kind == "libuv") return ServeLibuvEcho();
  if (kind == "sink") return ServeLibuvSink();
  std::fputs("usage: troupe-bench-peer capnp|libuv|sink\n", stderr);
  return 2;
}
