// The sink is a raw TCP server that drops the bytes that it gets. It answers with one byte for each
// kSinkPieceBytes. Its program, troupe-bench-sink, prints its port and then serves forever.
#pragma once

#include <cstddef>

inline constexpr size_t kSinkPieceBytes = 64 << 10;

// Sends messages of `bytes` bytes to the sink for about `seconds`, and keeps `width` of them
// unanswered. `bytes` is a multiple of kSinkPieceBytes. Returns microseconds per message.
double MeasureLibuvSink(int port, size_t bytes, size_t width, double seconds);
