#include "troupe/ops/backup/backup_file.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "troupe/membership/cluster.codec.h"
#include "troupe/membership/map/format_level.h"
#include "troupe/ops/export.codec.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/wire_id.h"
#include "troupe/runtime/os/crc32c.h"

namespace troupe {
namespace {

constexpr uint64_t kFooterMark = 0x6b6265'70756f7274;  // The text "troupebk".

// Every format level keeps this footer, so that an older program can say why it refuses the file.
struct BackupFooter {
  uint64_t manifest_bytes = 0;
  // Of the manifest, XOR the level. A damaged level is then not taken for that of a newer troupe.
  uint32_t crc32c = 0;
  uint32_t format_level = 0;
  uint64_t mark = kFooterMark;
};

Manifest DecodeManifest(std::string_view bytes) {
  const auto words = CopyWords(bytes);
  capnp::FlatArrayMessageReader reader(words, {.traversalLimitInWords = 4 * words.size()});
  const auto in = reader.getRoot<wire::BackupManifest>();
  Manifest out{{ReadId(in.getId()), ReadId(in.getCluster()), absl::FromUnixSeconds(in.getMadeAt())},
               ReadId(in.getBase()),
               {},
               {TextOf(in.getBlobs())}};
  const auto restoration = Restoration::Decode(TextOf(in.getRestoration()));
  KJ_REQUIRE(restoration.has_value(), "the manifest of the backup is malformed");
  out.info.restoration = *restoration;
  out.info.lacks = in.getLacks().cStr();
  for (const auto schema : in.getSchemas()) out.info.schemas.push_back(TextOf(schema));
  for (const uint64_t offset : in.getBlobOffsets()) out.blobs.offsets.push_back(offset);
  for (const auto type : in.getTypes())
    out.info.types.push_back(codec::ReadOrThrow<HostedType>(type));
  for (const auto one : in.getShards()) {
    out.info.lineages[one.getShard()] = one.getLineage();
    out.shards[one.getShard()] = codec::ReadOrThrow<Manifest::Shard>(one);
  }
  return out;
}

}  // namespace

uint32_t ChecksumOfBytes(std::string_view bytes, uint32_t earlier) {
  return Crc32c(std::as_bytes(std::span(bytes)), earlier);
}

bool WriteBackupBytes(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    if (const ssize_t written = write(fd, bytes.data(), bytes.size()); written >= 0) {
      bytes.remove_prefix(static_cast<size_t>(written));
    } else if (pollfd room{fd, POLLOUT, 0}; errno == EAGAIN || errno == EINTR) {
      poll(&room, 1, -1);
    } else {
      return false;
    }
  }
  return true;
}

void ThrowUnwritable(const std::string& path) {
  Throw(Failed(absl::StrCat("cannot write ", path, ": ", strerror(errno))));
}

std::string Manifest::Encode() const {
  MessageOut<wire::BackupManifest> out;
  WriteId(info.id, out->initId());
  WriteId(base, out->initBase());
  WriteId(info.cluster, out->initCluster());
  out->setMadeAt(absl::ToUnixSeconds(info.made_at));
  out->setBlobs(DataOf(blobs.list));
  if (!info.lacks.empty()) out->setLacks(info.lacks.c_str());
  if (info.restoration != Restoration()) out->setRestoration(DataOf(info.restoration.Encode()));
  out->setBlobOffsets(kj::arrayPtr(blobs.offsets.data(), blobs.offsets.size()));
  auto schemas = out->initSchemas(static_cast<unsigned>(info.schemas.size()));
  for (unsigned i = 0; i < schemas.size(); ++i) schemas.set(i, DataOf(info.schemas[i]));
  auto types = out->initTypes(static_cast<unsigned>(info.types.size()));
  for (unsigned i = 0; i < types.size(); ++i) Write(info.types[i], types[i]);
  auto list = out->initShards(static_cast<unsigned>(shards.size()));
  for (unsigned next = 0; const auto& [id, shard] : shards) {
    auto one = list[next++];
    one.setShard(id);
    one.setLineage(info.lineages.at(id));
    Write(shard, one);
  }
  std::string bytes = out.ToBytes();
  AppendFlat(
      BackupFooter{bytes.size(), ChecksumOfBytes(bytes) ^ info.format_level, info.format_level},
      bytes);
  return bytes;
}

// ---- BackupFile

BackupFile::BackupFile(const std::string& path)
    : BackupFile(path, kj::AutoCloseFd(open(path.c_str(), O_RDONLY | O_CLOEXEC))) {}

BackupFile::BackupFile(std::string path, kj::AutoCloseFd fd)
    : path_(std::move(path)), fd_(kj::mv(fd)) {
  struct stat status;
  if (fd_.get() < 0 || fstat(fd_.get(), &status) != 0)
    Throw(Failed(absl::StrCat("cannot read ", path_, ": ", strerror(errno))));
  size_ = static_cast<uint64_t>(status.st_size);
  BackupFooter footer;
  const std::string end = ReadChecked(size_ - sizeof footer, sizeof footer, std::nullopt);
  if (std::string_view in = end; !TakeFlat(in, footer) || footer.mark != kFooterMark)
    ThrowDamaged();
  const std::string manifest =
      ReadChecked(size_ - sizeof footer - footer.manifest_bytes, footer.manifest_bytes,
                  footer.crc32c ^ footer.format_level);
  if (footer.format_level == 0) ThrowDamaged();
  if (auto known = CheckKnowsLevel("the backup " + path_, footer.format_level); !known.ok())
    Throw(Failed(std::string(known.message())));
  manifest_ = DecodeManifest(manifest);
  manifest_.info.format_level = footer.format_level;
}

void BackupFile::ThrowDamaged() const {
  Throw(Failed(absl::StrCat(
      path_,
      " is damaged or incomplete: restore from another copy of it, or from another backup")));
}

std::string BackupFile::ReadChecked(uint64_t offset, uint64_t bytes,
                                    std::optional<uint32_t> crc32c) const {
  if (offset > size_ || bytes > size_ - offset) ThrowDamaged();
  std::string out(bytes, '\0');
  if (pread(fd_.get(), out.data(), bytes, static_cast<off_t>(offset)) != std::ssize(out) ||
      (crc32c && *crc32c != ChecksumOfBytes(out)))
    ThrowDamaged();
  return out;
}

Updates BackupFile::Read(const Manifest::Block& block) const {
  std::string bytes = ReadChecked(block.offset, block.bytes, block.crc32c);
  if (!Updates::Check(bytes)) ThrowDamaged();
  return Updates(std::move(bytes));
}

// ---- MergedShard

bool MergedShard::Layer::Fill() {
  for (; at == block.end() && !unread.empty(); unread = unread.subspan(1)) {
    block = file->Read(unread.front());
    at = block.begin();
  }
  return at != block.end();
}

void MergedShard::Layer::SkipBlocksBefore(ActorView first) {
  const auto later = std::ranges::partition_point(unread, [&](const Manifest::Block& listed) {
    const Updates updates = file->Read(listed);
    return !updates.empty() && ActorView::Less()((*updates.begin()).actor, first);
  });
  if (later != unread.begin()) unread = {later - 1, unread.end()};
}

MergedShard::MergedShard(const BackupChain& chain, ShardId shard)
    : MergedShard(chain, shard, ActorView()) {}

MergedShard::MergedShard(const BackupChain& chain, ShardId shard, ActorView first) {
  for (const auto& file : chain) {
    const auto listed = file->manifest().shards.find(shard);
    if (listed == file->manifest().shards.end()) break;
    layers_.push_back({file, listed->second.blocks});
    if (first.type != 0) layers_.back().SkipBlocksBefore(first);
  }
  do {
    Next();
  } while (current_ != nullptr && ActorView::Less()(current_->actor, first));
}

void MergedShard::Next() {
  do {
    const ActorUpdate* const passed = std::exchange(current_, nullptr);
    const ActorView done = passed == nullptr ? ActorView() : passed->actor;
    for (Layer& layer : layers_) {
      if (passed != nullptr && layer.at != layer.block.end() &&
          ActorView::Equal()((*layer.at).actor, done))
        ++layer.at;
    }
    for (Layer& layer : layers_) {  // Only now, because `done` borrows from a block.
      if (layer.Fill() &&
          (current_ == nullptr || ActorView::Less()((*layer.at).actor, current_->actor)))
        current_ = &*layer.at;
    }
  } while (current_ != nullptr && current_->kind == ActorUpdate::Kind::kTombstone);
}

}  // namespace troupe
