// How journals and workflows record a WebAnswer. Pure.
#pragma once

#include <string>
#include <string_view>

#include "troupe/fetch/web_request.h"

namespace troupe {

std::string EncodeAnswer(const WebAnswer& answer);
WebAnswer DecodeAnswer(std::string_view bytes);  // Of EncodeAnswer().
WebAnswer DecodeHead(std::string_view bytes);    // Leaves out the body.

inline bool SaysTryLater(const WebAnswer& answer) {
  return answer.status == 408 || answer.status == 429 || answer.status >= 500;
}

}  // namespace troupe
