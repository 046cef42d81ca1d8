// How journals and workflows record a WebAnswer. Pure.
#pragma once

#include <string>
#include <string_view>

#include "troupe/fetch/web_request.h"

namespace troupe {

std::string EncodeAnswer(const WebAnswer& answer);
WebAnswer DecodeAnswer(std::string_view bytes);  // Of EncodeAnswer().

}  // namespace troupe
