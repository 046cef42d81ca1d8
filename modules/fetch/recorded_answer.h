// How journals and workflows record a WebAnswer. Pure.
#pragma once

#include <string>

#include "troupe/fetch/web_request.h"

namespace troupe {

std::string EncodeAnswer(const WebAnswer& answer);
WebAnswer DecodeAnswer(const std::string& bytes);  // Of EncodeAnswer().

inline bool SaysTryLater(const WebAnswer& answer) {
  return answer.status == 408 || answer.status == 429 || answer.status >= 500;
}

}  // namespace troupe
