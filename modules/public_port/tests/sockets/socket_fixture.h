// SocketFixture: a PublicFixture with users, and the client's end of a WebSocket.
#pragma once

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "public_fixture.h"
#include "seeds.h"

namespace troupe {

// `first` is the frame's first byte.
inline std::string ClientFrame(int first, std::string payload) {
  const size_t size = payload.size();
  const int long_bytes = size > 0xffff ? 8 : size > 125 ? 2 : 0;
  std::string out = {char(first), char(0x80 | (long_bytes == 8   ? 127
                                               : long_bytes == 2 ? 126
                                                                 : size))};
  for (int i = long_bytes; i-- > 0;) out += char(size >> (8 * i));
  for (size_t i = 0; i < size; ++i) payload[i] = char(payload[i] ^ "mask"[i % 4]);
  return out + "mask" + payload;
}

// Its JSON has single quotes.
struct SocketPeer {
  template <typename... Parts>
  void Say(const Parts&... parts) {
    tcp.Send(ClientFrame(0x81, absl::StrReplaceAll(absl::StrCat(parts...), {{"'", "\""}})));
  }
  // Returns the next message but `wait`, or "close CODE REASON", "pong DATA" or "silence".
  std::string Hear(absl::Duration limit = absl::Seconds(9)) {
    for (;;) {
      if (tcp.seen.empty() && !tcp.ReadSome(limit)) return "silence";
      const size_t first = Number(1), size = Number(1);
      const std::string data = tcp.Read(size < 126 ? size : Number(size == 126 ? 2 : 8));
      if (first == 0x88)
        return absl::StrCat("close ", uint8_t(data[0]) << 8 | uint8_t(data[1]), " ",
                            data.substr(2));
      if (first == 0x8a) return "pong " + data;
      if (first == 0x89) {
        tcp.Send(ClientFrame(0x8a, data));
      } else if (data == R"({"type":"wait"})") {
        ++waits;
      } else {
        return absl::StrReplaceAll(data, {{"\"", "'"}});
      }
    }
  }
  template <typename... Parts>
  std::string Ask(const Parts&... parts) {
    Say(parts...);
    return Hear();
  }
  size_t Number(size_t bytes) {
    size_t number = 0;
    for (const char byte : tcp.Read(bytes)) number = number << 8 | uint8_t(byte);
    return number;
  }

  PublicPeer tcp;
  int waits = 0;
};

class SocketFixture : public PublicFixture {
 protected:
  static constexpr char kUpgrade[] =
      "Upgrade: WebSocket\r\nConnection: keep-alive, Upgrade\r\nSec-WebSocket-Version: 13\r\n";
  static constexpr char kKey[] = "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";

  SocketFixture() {
    options_.users.jwt.secret = "the secret of these tests, long enough";
    options_.users.allow = {"Stall.add/{user}",
                            "Stall.add/{rooms}",
                            "Stall.value/*",
                            "Stall.slow/*",
                            "Stall.refuse/*",
                            "read Crier/{rooms}",
                            "publish Crier.said/{rooms}"};
    options_.users.anonymous = {"join Stall/*"};
  }

  absl::Time Now() { return cluster_->world().Now(); }
  std::string Token(const std::string& user, const std::string& room = "hall",
                    absl::Duration life = absl::Hours(1)) {
    const absl::Time now = cluster_->world().machine("phone").control().clock().WallNow();
    return SignToken({user, {{"rooms", room}}, now + life}, options_.users.jwt);
  }
  SocketPeer Open(const std::string& node = "a") {
    SocketPeer peer{Connect(node)};
    EXPECT_THAT(peer.tcp.Ask(Get("/socket", absl::StrCat(kUpgrade, kKey))),
                testing::HasSubstr("Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n"));
    return peer;
  }
  // With a `connection`, all users name the same session.
  SocketPeer Login(const std::string& user, const std::string& node = "a", int connection = 0,
                   const std::string& room = "hall") {
    SocketPeer peer = Open(node);
    const std::string session =
        absl::StrCat(",'session':'0123456789abcdef','connection':", connection);
    EXPECT_THAT(peer.Ask("{'type':'hello','token':'", Token(user, room), "'",
                         connection > 0 ? session : "", "}"),
                testing::StartsWith("{'type':'welcome','user':'" + user));
    return peer;
  }
  static std::string Add(int id, const std::string& key, const std::string& more = "") {
    return absl::StrCat("{'type':'call','id':", id, ",'path':'/actors/Stall/", key,
                        "/add','params':{'by':1}", more, "}");
  }
  static std::string Publish(int id, const std::string& text, const std::string& more = "") {
    return absl::StrCat("{'type':'publish','id':", id,
                        ",'path':'/topics/Crier/hall/said','params':{'text':'", text, "'}", more,
                        "}");
  }
  static std::string Subscribe(int id, const std::string& after = "") {
    return absl::StrCat("{'type':'subscribe','id':", id, ",'path':'/topics/Crier/hall','after':'",
                        after, "'}");
  }
  static std::string Value(int id, int value) {
    return absl::StrCat("{'type':'result','id':", id, ",'results':{'value':", value, "}}");
  }
  static std::string PlaceIn(const std::string& message) {
    const size_t begin = message.find("'place':'") + 9;
    return message.substr(begin, message.find('\'', begin) - begin);
  }
};

}  // namespace troupe
