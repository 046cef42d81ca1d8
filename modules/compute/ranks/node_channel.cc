#include "troupe/compute/ranks/node_channel.h"

#include <openssl/hmac.h>
#include <sys/mman.h>
#include <sys/socket.h>

#include <deque>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "troupe/compute/ranks/pieces.h"

namespace troupe {
namespace {

// A note as sendmsg() and recvmsg() take it.
struct Packet : msghdr {
  Packet(NoteHead& head, const char* text, size_t size)
      : msghdr{}, parts{{&head, sizeof head}, {const_cast<char*>(text), size}} {
    msg_iov = parts;
    msg_iovlen = 2;
    msg_control = control;
    msg_controllen = sizeof control;
  }
  iovec parts[2];
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof(int))] = {};
};

// Passes all plain data of a Welcome to `visit`, which reads or writes it.
void VisitFields(Welcome& w, const auto& visit) {
  const auto each = [&](auto&... fields) { (visit(fields), ...); };
  RankPlace& place = w.place;
  each(place.rank, place.restarts, place.machines, place.restored_step, place.wait_limit);
  each(w.secret, w.encrypts, w.crowded, w.run, w.origin);
  each(w.node_boot, w.team, w.function, w.node_address, w.cluster);
  for (auto* list : {&place.nodes, &w.arguments, &w.certificates, &w.shared, &w.not_shared}) {
    size_t size = list->size();
    visit(size);
    list->resize(size);
    std::ranges::for_each(*list, visit);
  }
}

}  // namespace

bool SendNote(int socket, NoteHead head, std::string_view text, int file, const sockaddr_un* to) {
  Packet packet(head, text.data(), std::min(text.size(), kNoteTextBytesMax));
  packet.msg_name = const_cast<sockaddr_un*>(to);
  packet.msg_namelen = to == nullptr ? 0 : sizeof *to;
  cmsghdr* const rights = CMSG_FIRSTHDR(&packet);
  rights->cmsg_len = CMSG_LEN(sizeof file);
  rights->cmsg_level = SOL_SOCKET;
  rights->cmsg_type = SCM_RIGHTS;
  std::memcpy(CMSG_DATA(rights), &file, sizeof file);
  if (file < 0) packet.msg_controllen = 0;
  return Retrying([&] { return ::sendmsg(socket, &packet, MSG_NOSIGNAL); }) > 0;
}

std::optional<Note> ReceiveNote(int socket) {
  Note note{};
  char text[kNoteTextBytesMax];
  Packet packet(note.head, text, sizeof text);
  const auto receive = [&] { return ::recvmsg(socket, &packet, MSG_DONTWAIT | MSG_CMSG_CLOEXEC); };
  errno = 0;
  ssize_t size = receive();
  // The other process has ended with unread notes. Its own last notes are still there.
  if (size < 0 && errno == ECONNRESET) size = receive();
  if (size < 0) return std::nullopt;
  if (const cmsghdr* rights = CMSG_FIRSTHDR(&packet)) {
    note.file.reset(*reinterpret_cast<const int*>(CMSG_DATA(rights)));
  } else if (packet.msg_flags & MSG_CTRUNC) {
    throw RankError("it has too many open files: raise `ulimit -n`");
  }
  if (static_cast<size_t>(size) < sizeof note.head) return std::nullopt;
  note.text.assign(text, size - sizeof note.head);
  return note;
}

int64_t CheckSystem(int64_t result, const char* doing) {
  if (result < 0) throw RankError(absl::StrCat("it cannot ", doing, ": ", ErrnoText(errno)));
  return result;
}

MemoryFile::MemoryFile() : fd(CheckSystem(::memfd_create("troupe", MFD_CLOEXEC), "share memory")) {}

MemoryFile MemoryFile::Of(std::span<const ConstBytes> pieces) {
  MemoryFile file;
  JoinPieces(pieces, [&](ConstBytes bytes) { file.Append(bytes); });
  return file;
}

void MemoryFile::Append(ConstBytes bytes) {
  const auto write = [&] { return ::write(fd.get(), bytes.data(), bytes.size()); };
  while (!bytes.empty()) bytes = bytes.subspan(CheckSystem(Retrying(write), "copy its data"));
}

std::shared_ptr<const MutableBytes> MemoryFile::Map() const {
  const size_t size = ::lseek(fd.get(), 0, SEEK_END);
  void* const at = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd.get(), 0);
  CheckSystem(at == MAP_FAILED ? -1 : 0, "share memory");
  return {new MutableBytes(static_cast<std::byte*>(at), size), [](const MutableBytes* bytes) {
            ::munmap(bytes->data(), bytes->size());
            delete bytes;
          }};
}

MemoryFile Welcome::Write() {
  std::deque<std::vector<std::byte>> fields;
  VisitFields(*this, [&](Input in) { fields.emplace_back(in.bytes.begin(), in.bytes.end()); });
  return MemoryFile::Of(std::vector<ConstBytes>(fields.begin(), fields.end()));
}

Welcome Welcome::Read(const MemoryFile& file) {
  const auto bytes = file.Map();
  const std::vector<ConstBytes> fields = SplitPieces(*bytes);
  Welcome welcome;
  size_t next = 0;
  VisitFields(welcome, [&](auto& field) {
    const ConstBytes in = fields.at(next++);
    std::ranges::copy(in, RestoreTarget(field).fit(in.size()).data());
  });
  return welcome;
}

std::array<unsigned char, 32> DeriveKey(const Welcome::Secret& secret, std::string_view purpose) {
  std::array<unsigned char, 32> key;
  if (!HMAC(EVP_sha256(), secret.data(), sizeof secret,
            reinterpret_cast<const unsigned char*>(purpose.data()), purpose.size(), key.data(),
            nullptr)) {
    throw RankError("OpenSSL has no SHA-256");
  }
  return key;
}

std::string DeriveName(const Welcome::Secret& secret, std::string_view purpose) {
  const auto key = DeriveKey(secret, purpose);
  return "troupe-rank-" + absl::BytesToHexString(std::string(key.begin(), key.end()));
}

sockaddr_un AbstractAddress(std::string_view name) {
  sockaddr_un address{AF_UNIX, {}};
  name.copy(address.sun_path + 1, sizeof address.sun_path - 1);
  return address;
}

bool PeerIsOwnUser(int socket) {
  ucred peer;
  socklen_t size = sizeof peer;
  return ::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
         peer.uid == ::geteuid();
}

}  // namespace troupe
