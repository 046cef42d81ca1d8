// Measures how fast libuv sends large messages over plain TCP. The sender copies nothing: each
// write sends the same buffer.
#include <uv.h>

#include <stdexcept>
#include <string>

#include "libuv_sink.h"
#include "stopwatch.h"

namespace {

struct SinkSender {
  uv_stream_t* stream() { return reinterpret_cast<uv_stream_t*>(&tcp); }

  void Send() {
    ++sent;
    const uv_buf_t buffer = uv_buf_init(message.data(), static_cast<unsigned>(message.size()));
    uv_write(new uv_write_t, stream(), &buffer, 1, [](uv_write_t* write, int) { delete write; });
  }

  void OnConnected(int status) {
    if (status != 0) return Close();
    uv_tcp_nodelay(&tcp, 1);
    uv_read_start(
        stream(),
        [](uv_handle_t* handle, size_t, uv_buf_t* out) {
          *out = uv_buf_init(static_cast<SinkSender*>(handle->data)->answers, sizeof answers);
        },
        [](uv_stream_t* from, ssize_t size, const uv_buf_t*) {
          static_cast<SinkSender*>(from->data)->OnConfirmed(size);
        });
    watch = {};
    while (sent < width) Send();
  }

  void OnConfirmed(ssize_t new_pieces) {
    if (new_pieces < 0) return Close();
    pieces += static_cast<size_t>(new_pieces);
    const size_t confirmed = pieces * kSinkPieceBytes / message.size();
    while (sent < confirmed + width && watch.seconds() < seconds) Send();
    if (confirmed < sent) return;
    us_per_message = watch.seconds() * 1e6 / static_cast<double>(sent);
    Close();
  }

  void Close() { uv_close(reinterpret_cast<uv_handle_t*>(&tcp), nullptr); }

  std::string message;
  size_t width;
  double seconds;
  uv_tcp_t tcp = {};
  char answers[1024] = {};
  size_t sent = 0, pieces = 0;
  Stopwatch watch = {};
  double us_per_message = 0;
};

}  // namespace

double MeasureLibuvSink(int port, size_t bytes, size_t width, double seconds) {
  SinkSender sender{std::string(bytes, 'x'), width, seconds};
  uv_loop_t loop;
  uv_loop_init(&loop);
  uv_tcp_init(&loop, &sender.tcp);
  sender.tcp.data = &sender;
  sockaddr_in address;
  uv_ip4_addr("127.0.0.1", port, &address);
  uv_connect_t connect;
  uv_tcp_connect(&connect, &sender.tcp, reinterpret_cast<sockaddr*>(&address),
                 [](uv_connect_t* request, int status) {
                   static_cast<SinkSender*>(request->handle->data)->OnConnected(status);
                 });
  uv_run(&loop, UV_RUN_DEFAULT);
  uv_loop_close(&loop);
  if (sender.us_per_message == 0) throw std::runtime_error("the raw libuv sink did not answer");
  return sender.us_per_message;
}
