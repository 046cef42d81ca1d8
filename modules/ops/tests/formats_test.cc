// Pins the bytes that this module sends and stores (docs/formats.md).
#include <string>
#include <tuple>

#include "absl/strings/escaping.h"
#include "gtest/gtest.h"
#include "troupe/ops/backup/backup_file.h"
#include "troupe/ops/export.codec.h"
#include "troupe/ops/load.codec.h"
#include "troupe/ops/trace.codec.h"
#include "troupe/rpc/message_bytes.h"

namespace troupe::formats_test {

std::string Hex(const std::string& bytes) { return absl::BytesToHexString(bytes); }

TEST(OpsFormats, OfALoadFrame) {
  MessageOut<wire::LoadFrame> out;
  Write(LoadMessage{LoadMessage::Kind::kAcceptForCount, 1200, 77, 1234567, 300}, *out.operator->());
  EXPECT_EQ(Hex(out.ToBytes()),
            "000000000400000000000000030000000500b0044d00000087d61200000000002c01000000000000");

  const auto read = codec::Read<LoadMessage>(*MessageIn<wire::LoadFrame>(out.ToBytes()));
  ASSERT_TRUE(read.ok());
  EXPECT_EQ(std::tie(read->kind, read->load, read->shard, read->epoch, read->shard_load),
            std::tuple(LoadMessage::Kind::kAcceptForCount, 1200, 77u, 1234567u, 300));

  out->setKind(static_cast<wire::LoadFrame::Kind>(6));
  EXPECT_FALSE(codec::Read<LoadMessage>(*MessageIn<wire::LoadFrame>(out.ToBytes())).ok());
}

TEST(OpsFormats, OfAStoredName) {
  MessageOut<wire::ExportAnswer> out;
  Write(ActorId{7, "k\xff"}, out->initNext());
  EXPECT_EQ(Hex(out.ToBytes()),
            "000000000e0000000000000004000600000000000000000000000000000000000000000000000000"
            "0000000000000000000000000000000000000000000000000c000000010001000000000000000000"
            "00000000000000000000000000000000070000000000000001000000120000006bff000000000000");
}

TEST(OpsFormats, OfWaits) {
  ClusterWaits waits;
  waits.entries = {{"Till/a", 0, "is locked"}, {"Till/b", 3, "in its mailbox"}};
  MessageOut<wire::WaitsAnswer> out;
  Write(waits, *out.operator->());
  EXPECT_EQ(Hex(out.ToBytes()),
            "00000000100000000000000001000100000000000000000001000000370000000800000001000200"
            "0000000000000000110000003a00000011000000520000000300000000000000110000003a000000"
            "110000007a00000054696c6c2f6100006973206c6f636b65640000000000000054696c6c2f620000"
            "696e20697473206d61696c626f780000");
}

TEST(OpsFormats, OfAManifest) {
  const Manifest manifest{.info = {.id = {1, 2},
                                   .cluster = {3, 4},
                                   .made_at = absl::FromUnixSeconds(5),
                                   .lineages = {{6, 7}, {8, 9}},
                                   .lacks = "all"},
                          .base = {10, 11},
                          .shards = {{6, {12, {{13, 14, 15}, {16, 17, 18}}}}, {8, {}}},
                          .blobs = {"blobs", {19}}};
  EXPECT_EQ(Hex(BlockFile::WithFooter(manifest.Encode(), BlockFile::Kind::kBackup,
                                      manifest.info.format_level)),
            "00000000230000000000000001000a00050000000000000024000000020000002800000002000000"
            "2c0000000200000041000000370000003900000007000000290000002a0000002d0000000d000000"
            "00000000000000002100000022000000250000000600000001000000000000000200000000000000"
            "0a000000000000000b0000000000000003000000000000000400000000000000626c6f6273000000"
            "616c6c0000000000130000000000000000000000020003000800000002000100060000000c000000"
            "07000000000000000d00000027000000080000000000000009000000000000001500000007000000"
            "08000000020000000d000000000000000e0000000f00000010000000000000001100000012000000"
            "00000000020000002001000000000000f3294d0f0100000074726f757065626b");
}

}  // namespace troupe::formats_test
