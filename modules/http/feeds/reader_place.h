// ReaderPlace: the text by which a reader over HTTP or a WebSocket says where it goes on in a
// topic.
//
// The text is LOG-NUMBER, such as "1760000000000000000-7", with the number of the last message that
// the reader has. The public port adds a hexadecimal signature: LOG-NUMBER-SIGNATURE.
//
// Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "troupe/patterns/topics/topic_place.h"

namespace troupe {

struct ReaderPlace {
  TopicPlace place;
  uint64_t signature = 0;  // 0 if there is none.

  static std::optional<ReaderPlace> Parse(const std::string& text);
  std::string ToString() const;
};

}  // namespace troupe
