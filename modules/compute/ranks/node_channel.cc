#include "troupe/compute/ranks/node_channel.h"

#include <poll.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "absl/strings/str_cat.h"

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

sockaddr_un AbstractAddress(std::string_view name) {  // See unix(7).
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

OwnFd SocketForNotes(int flags) {
  const int socket = ::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | flags, 0);
  return OwnFd(static_cast<int>(CheckSystem(socket, "open a socket")));
}

}  // namespace

bool SendNote(int socket, NoteHead head, std::string_view text, int file) {
  Packet packet(head, text.data(), std::min(text.size(), kNoteTextBytesMax));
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

MemoryFile MemoryFile::OfText(std::string_view text) {
  MemoryFile file;
  file.Append(std::as_bytes(std::span(text)));
  return file;
}

std::string MemoryFile::Text() const {
  if (::lseek(fd.get(), 0, SEEK_END) <= 0) return "";
  const auto bytes = Map();
  return {reinterpret_cast<const char*>(bytes->data()), bytes->size()};
}

OwnFd ListenForNotes(std::string_view name) {
  const sockaddr_un at = AbstractAddress(name);
  OwnFd listener = SocketForNotes(SOCK_NONBLOCK);
  CheckSystem(::bind(listener.get(), reinterpret_cast<const sockaddr*>(&at), sizeof at), "listen");
  CheckSystem(::listen(listener.get(), SOMAXCONN), "listen");
  return listener;
}

OwnFd AcceptNotes(int listener) {
  // While descriptors are short, accept4() fails even if nobody dials.
  if (pollfd dial{listener, POLLIN, 0}; ::poll(&dial, 1, 0) <= 0) return {};
  OwnFd caller(::accept4(listener, nullptr, nullptr, SOCK_CLOEXEC));
  if (errno != EAGAIN) CheckSystem(caller.get(), "accept a connection");
  return caller && PeerIsOwnUser(caller.get()) ? std::move(caller) : OwnFd();
}

OwnFd DialForNotes(std::string_view name) {
  const sockaddr_un at = AbstractAddress(name);
  OwnFd channel = SocketForNotes(0);
  const auto connect = [&] {
    return ::connect(channel.get(), reinterpret_cast<const sockaddr*>(&at), sizeof at);
  };
  if (Retrying(connect) != 0) return {};
  if (!PeerIsOwnUser(channel.get())) throw RankError("its node belongs to another user");
  return channel;
}

}  // namespace troupe
