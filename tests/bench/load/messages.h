// Messages: finds the answers in what a server sends, in each protocol of the load generator.
//
// Pure. Knows only as much of each protocol as the benchmarks' own servers use.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

enum class Protocol { kHttp, kWebSocket, kRedis, kPostgres, kNats };

struct Message {
  enum class Kind { kAnswer, kError, kOther };

  Kind kind;
  size_t bytes;            // How much of the input the message takes.
  std::string_view text;   // The part of the input that has the value or the error.
  std::string reply = {};  // If the message is a ping, the client must send this.
};

// Returns nothing while the first message of `input` is incomplete. `input` is not empty.
std::optional<Message> FirstMessage(Protocol protocol, std::string_view input);

// Returns the first number after the last `marker`, or 0 if there is none. Without a marker, it
// returns the first number of the text.
double NumberAfter(std::string_view text, std::string_view marker);
