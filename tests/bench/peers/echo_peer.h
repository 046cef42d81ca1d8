// EchoPeer: a client that measures calls to an echo server in another process. Each library that
// the benchmark compares has its own subclass.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

struct EchoShape {
  std::string name;
  size_t bytes = 0;
  size_t width = 1;  // Number of calls that are open at a time.
};

class EchoPeer {
 public:
  virtual ~EchoPeer() = default;

  // Makes calls for about `seconds` and checks every answer. Returns microseconds per call (elapsed
  // time divided by calls). Must run on a thread that has no event loop yet. Throws when an answer
  // is wrong.
  virtual double Measure(const EchoShape& shape, double seconds) = 0;
};

std::unique_ptr<EchoPeer> CapnpEcho(int port);
std::unique_ptr<EchoPeer> LibuvEcho(int port);
enum class TroupeMethod { kReadOnly, kMutating };
std::unique_ptr<EchoPeer> TroupeEcho(std::string address, TroupeMethod method);

// Each of these functions runs an echo server: it prints its port and then serves forever.
int ServeCapnpEcho();
int ServeLibuvEcho();

// The sink is a raw TCP server that drops the bytes that it gets. It answers with one byte for each
// kSinkPieceBytes.
inline constexpr size_t kSinkPieceBytes = 64 << 10;
int ServeLibuvSink();
// Sends messages of `bytes` bytes to the sink for about `seconds`, and keeps `width` of them
// unanswered. `bytes` is a multiple of kSinkPieceBytes. Returns microseconds per message.
double MeasureLibuvSink(int port, size_t bytes, size_t width, double seconds);
