#include "troupe/compute/map_reduce/input.h"

#include <zlib.h>

#include "absl/strings/str_cat.h"
#include "troupe/compute/map_file.h"
#include "troupe/rpc/status.h"

namespace troupe::map_reduce {
namespace {

using namespace std::string_view_literals;

constexpr uint64_t kInputHeadBytes = 512;       // Enough to tell the format.
constexpr uint64_t kGzipStepBytes = 256 << 10;  // Stays in the processor's cache.
constexpr std::string_view kGzipMagic = "\x1f\x8b\x08";
constexpr std::string_view kUtf8Mark = "\xef\xbb\xbf";

constexpr struct {
  const char* name;
  std::string_view suffix;
  std::string_view magic;
  size_t offset = 0;
} kForeignFormats[] = {
    {"bzip2", ".bz2", "1AY&SY", 4},
    {"xz", ".xz", "\xfd\x37zXZ"},
    {"zstd", ".zst", "\x28\xb5\x2f\xfd"},
    {"LZ4", ".lz4", "\x04\x22\x4d\x18"},
    {"zip", ".zip", "PK\3\4"},
    {"7z", ".7z", "7z\xbc\xaf"},
    {"compress", ".Z", "\x1f\x9d"},
    {"LZO", ".lzo", "\x89LZO"},
    {"LZMA", ".lzma", ""},
    {"Snappy", ".snappy", ""},
    {"deflate", ".deflate", ""},
    {"tar", ".tar", "ustar\0"sv, 257},
    {"tar", ".tgz", "ustar  \0"sv, 257},
    {"Parquet", ".parquet", "PAR1\x15"},
    {"UTF-32", "", "\xff\xfe\0\0"sv},
    {"UTF-32", "", "\0\0\xfe\xff"sv},
    {"UTF-16", "", "\xff\xfe"},
    {"UTF-16", "", "\xfe\xff"},
    {"gzip in gzip", "", kGzipMagic},
};

template <typename... Texts>
[[noreturn]] void RefuseInput(const Texts&... texts) {
  Throw(Failed(absl::StrCat(texts...)));
}

// Returns null if the format may be a right one.
const char* ForeignFormatOf(std::string_view name, std::string_view head) {
  for (const auto& [format, suffix, magic, offset] : kForeignFormats) {
    if (!suffix.empty() && name.ends_with(suffix)) return format;
    if (!magic.empty() && head.substr(std::min(offset, head.size())).starts_with(magic))
      return format;
  }
  // Without a mark, Latin letters give it away: every other byte is zero.
  const auto alike = [](char a, char b) { return (a == 0) == (b == 0); };
  head = head.substr(0, 16);
  return head.size() == 16 && std::ranges::adjacent_find(head, alike) == head.end() ? "UTF-16"
                                                                                    : nullptr;
}

void RefuseForeignFormat(std::string_view name, std::string_view head) {
  if (const char* format = ForeignFormatOf(name, head)) {
    RefuseInput("it has the format ", format,
                ". Convert it to UTF-8 or records, plain or with gzip");
  }
}

// Unpacks one input, which may have several members (RFC 1952).
class Gunzip {
 public:
  Gunzip(const Settings& settings, uint64_t size, ReadRange read)
      : settings_(settings), size_(size), read_(std::move(read)) {
    if (inflateInit2(&stream_, 16 + MAX_WBITS) != Z_OK) throw std::bad_alloc();
  }
  ~Gunzip() { inflateEnd(&stream_); }
  KJ_DISALLOW_COPY(Gunzip);

  // Returns whole lines or records of about `bytes`. Returns none only at the end.
  std::string Next(uint64_t bytes) {
    const uint32_t record_bytes = settings_.record_bytes;
    std::string text = std::exchange(cut_off_, {});
    for (size_t old = text.size(); Append(text, bytes); old = text.size()) {
      const size_t end = record_bytes > 0
                             ? text.size() - text.size() % record_bytes
                             : old + std::string_view(text).substr(old).rfind('\n') + 1;
      if (end > old) {
        cut_off_ = text.substr(end);
        text.resize(end);
        return text;
      }
      settings_.memory.Check("one line or record", text.size(), 4);
    }
    if (record_bytes > 0 && !text.empty()) RefuseInput("it ends within a record");
    return text;
  }

 private:
  // Appends up to `bytes`. Returns false at the end.
  bool Append(std::string& text, uint64_t bytes) {
    text.resize(text.size() + bytes);
    stream_.next_out = reinterpret_cast<Bytef*>(&text[text.size() - bytes]);
    stream_.avail_out = bytes;
    while (stream_.avail_out > 0 && HasInput()) {
      if (member_ended_ && *stream_.next_in == 0) {  // Padding, as from a tape.
        ++stream_.next_in;
        --stream_.avail_in;
        continue;
      }
      if (member_ended_) inflateReset(&stream_);
      const int result = inflate(&stream_, Z_NO_FLUSH);
      member_ended_ = result == Z_STREAM_END;
      if (result != Z_OK && !member_ended_) {
        RefuseInput("its gzip data is damaged: ", stream_.msg ? stream_.msg : zError(result));
      }
    }
    text.resize(text.size() - stream_.avail_out);
    return stream_.avail_out < bytes;
  }
  bool HasInput() {
    if (stream_.avail_in > 0) return true;
    if (offset_ == size_ && !member_ended_) RefuseInput("its gzip data is damaged: it is cut off");
    if (offset_ == size_) return false;
    packed_ = read_(offset_, std::min(kGzipStepBytes, size_ - offset_));
    offset_ += packed_.size();
    stream_.next_in = const_cast<Bytef*>(packed_.As<Bytef>().data());
    stream_.avail_in = packed_.size();
    return true;
  }

  const Settings& settings_;
  const uint64_t size_;
  const ReadRange read_;
  z_stream stream_ = {};
  SharedBytes packed_;
  uint64_t offset_ = 0;
  bool member_ended_ = false;
  std::string cut_off_;  // The start of the next line or record.
};

class InputPieces final : public internal::PieceSource {
 public:
  InputPieces(const JobTask& task, const std::vector<Piece>& pieces, PiecesAre kind)
      : task_(task), settings_(task.settings), pieces_(pieces), kind_(kind) {}

  std::optional<SharedBytes> Next() override {
    while (rest_.begin < rest_.end || next_ < pieces_.size()) {
      if (task_.context.stopped()) RefuseInput("the task was stopped");
      if (rest_.begin == rest_.end) {
        Open(pieces_[next_++]);
        continue;
      }
      SharedBytes bytes = gunzip_ ? NextUnpacked() : NextPlain();
      if (std::exchange(at_start_, false) && settings_.record_bytes == 0) {
        RefuseForeignFormat("", bytes.text());
        if (bytes.text().starts_with(kUtf8Mark)) bytes = bytes.Slice(3, bytes.size() - 3);
      }
      if (bytes.size() > 0) return bytes;
    }
    rest_ = {};
    return std::nullopt;
  }
  std::string_view name() const override { return rest_.name; }

 private:
  void Open(const Piece& piece) {
    if (std::exchange(rest_, piece).name == piece.name && piece.begin > 0) return;
    // Records may begin with any bytes, so only the name tells their format.
    const bool lines = settings_.record_bytes == 0;
    const SharedBytes head =
        lines ? read_(0, std::min(kInputHeadBytes, piece.input_bytes)) : SharedBytes();
    const bool packed = piece.named_as_gzip() || head.text().starts_with(kGzipMagic);
    RefuseForeignFormat(piece.name, packed ? "" : head.text());
    gunzip_ = packed ? std::make_unique<Gunzip>(settings_, piece.input_bytes, read_) : nullptr;
    at_start_ = packed || piece.begin == 0;
    if (packed && piece.begin > 0 && kind_ == PiecesAre::kSplit) rest_.begin = rest_.end;
  }
  SharedBytes NextPlain() {
    const Piece piece =
        PieceOf(rest_, rest_.begin,
                std::min(rest_.end - rest_.begin,
                         WholeRecords(settings_.memory.Eighths(1), settings_.record_bytes)));
    rest_.begin = piece.end;
    return ReadPiece(piece, settings_.record_bytes, settings_.memory.Eighths(4), read_);
  }
  SharedBytes NextUnpacked() {
    const bool sample = kind_ == PiecesAre::kSamples;
    std::string text = gunzip_->Next(
        std::min(kGzipStepBytes, sample ? rest_.end - rest_.begin : settings_.memory.Eighths(1)));
    if (sample || text.empty()) rest_.begin = rest_.end;
    return text;
  }
  SharedBytes Read(uint64_t offset, uint64_t size) const {
    if (rest_.blob) return task_.Get({rest_.blob, offset, size});
    const absl::StatusOr<FileBytes> file = MapFileBytes(rest_.name, offset, size);
    if (!file.ok()) RefuseInput(file.status().message());
    if (file->bytes.size() == size) return SharedBytes(file->bytes, file->owner);
    RefuseInput("the file had ", rest_.input_bytes, " bytes when the job began, but now less");
  }

  const JobTask& task_;
  const Settings& settings_;
  const std::vector<Piece>& pieces_;
  const PiecesAre kind_;
  const ReadRange read_ = std::bind_front(&InputPieces::Read, this);
  size_t next_ = 0;
  Piece rest_;  // The unread part of the present piece.
  std::unique_ptr<Gunzip> gunzip_;
  bool at_start_ = false;  // The next bytes are the first of their input.
};

}  // namespace

void MapPieces(const JobTask& task, const std::vector<Piece>& pieces, PiecesAre kind,
               internal::PartWriter& out) {
  InputPieces in(task, pieces, kind);
  const auto fail = [&in](const std::string& why) {
    RefuseInput(std::string(in.name()), in.name().empty() ? "" : ": ", why);
  };
  try {
    task.job->MapAll(in, out);
  } catch (const kj::Exception& error) {
    fail(Words(error));
  } catch (const std::exception& error) {
    fail(error.what());
  }
  out.Flush();
}

}  // namespace troupe::map_reduce
