// What a port answers to a peer that uses TLS although it should not, or the other way round.
#pragma once

#include <string>
#include <string_view>

namespace troupe {

constexpr bool BeginsTls(char first_byte) { return first_byte == 22; }
// A request begins with the name of its method. The first byte of a Cap'n Proto message is the
// number of its segments minus one, which is much lower than the code of 'A'.
constexpr bool BeginsHttp(char first_byte) { return first_byte >= 'A' && first_byte <= 'Z'; }

// Returns a whole HTTP answer with a line of text, after which the connection ends.
inline std::string LastHttpAnswer(std::string_view status, std::string_view line) {
  return std::string("HTTP/1.1 ")
      .append(status)
      .append("\r\nContent-Type: text/plain\r\nConnection: close\r\nContent-Length: ")
      .append(std::to_string(line.size() + 1))
      .append("\r\n\r\n")
      .append(line)
      .append("\n");
}

// TLS libraries know this answer of web servers, and report "wrong version number" or better.
inline std::string AnswerToUnwantedTls() {
  return LastHttpAnswer("400 Bad Request", "this port does not use TLS: use http:// or ws://");
}

}  // namespace troupe
