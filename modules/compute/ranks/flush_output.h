// FlushOutput(): flushes all streams of <cstdio> that have unwritten bytes.
//
// std::fflush(nullptr) also locks the others, and so hangs while a thread of the user waits for
// input.
#pragma once

#include <stdio_ext.h>

#include <cstdio>

extern "C" {  // glibc exports its list of streams, but no header declares it.
void _IO_list_lock();
void _IO_list_unlock();
std::FILE* _IO_iter_begin();
std::FILE* _IO_iter_next(std::FILE* stream);
}

namespace troupe {

void ForEachStdioStream(const auto& visit) {
  _IO_list_lock();
  for (std::FILE* stream = _IO_iter_begin(); stream != nullptr; stream = _IO_iter_next(stream)) {
    visit(stream);
  }
  _IO_list_unlock();
}

inline void FlushOutput() {
  ForEachStdioStream([](std::FILE* stream) {
    if (__fpending(stream) > 0) std::fflush(stream);
  });
}

}  // namespace troupe
