// MessageRoot: where the code of an actor writes its state or its results.
#pragma once

#include <cstdint>

#include "capnp/any.h"

namespace troupe {

class MessageRoot {
 public:
  // Returns the root with its default values. Call it once. Costs little for a struct without
  // pointers, that is, with only numbers, bools and enums.
  template <typename Struct>
  typename Struct::Builder Init() {
    using Layout = typename Struct::_capnpPrivate;
    return InitStruct(Layout::dataWordSize, Layout::pointerCount).template as<Struct>();
  }

  // For a root of any kind. A builder from Init() is no longer valid afterwards.
  virtual capnp::AnyPointer::Builder root() = 0;

 protected:
  ~MessageRoot() = default;
  virtual capnp::AnyStruct::Builder InitStruct(uint16_t data_words, uint16_t pointers) = 0;
};

}  // namespace troupe
