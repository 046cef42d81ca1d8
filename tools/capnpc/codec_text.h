// Writes the codecs between a schema's structs and existing C++ structs (rpc/codec.capnp).
//
// The generator does not read C++. If a member is missing, the generated code does not compile.
#pragma once

#include <string>

#include "schema.h"

namespace troupe::capnpc {

struct CodecText {
  std::string header;  // x.codec.h
  std::string source;  // x.codec.c++
};

// `base` is the x of x.capnp. Adds the mistakes in `file` to the errors of `schema`.
CodecText CodecsOf(Schema& schema, Node file, const std::string& base);

}  // namespace troupe::capnpc
