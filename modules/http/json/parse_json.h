// ParseJson(): the only way in which troupe runs RapidJSON's parser.
//
// It needs no stack for nested values, and converts no numbers: RapidJSON 1.1 reads beyond its
// tables for some, such as 1e-325, and then returns garbage or crashes.
#pragma once

#include "rapidjson/memorystream.h"
#include "rapidjson/reader.h"

namespace troupe {

// `handler` gets the text of each number by RawNumber().
template <typename Handler>
rapidjson::ParseResult ParseJson(rapidjson::MemoryStream& in, Handler& handler) {
  constexpr unsigned kFlags = rapidjson::kParseIterativeFlag |
                              rapidjson::kParseValidateEncodingFlag |
                              rapidjson::kParseNumbersAsStringsFlag;
  return rapidjson::Reader().Parse<kFlags>(in, handler);
}

}  // namespace troupe
