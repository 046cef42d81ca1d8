#include "troupe/actors/names/row_id.h"

#include "troupe/actors/names/big_endian.h"

namespace troupe {

namespace {

constexpr uint64_t kWakeRowMark = 1;  // A wake row has this in place of the owner's type.
constexpr uint64_t kIndexRowMark = 2;

bool IsIndexRow(ActorView id) {
  return id.type == kRowType && id.key.size() >= 16 &&
         FromBigEndian(id.key.substr(0, 8)) == kIndexRowMark;
}

std::string PrefixOfRows(ActorView owner) {
  std::string out;
  out.reserve(owner.key.size() + 18);  // With the id that follows.
  out.append(ToBigEndian(owner.type)).append(ToBigEndian(owner.key.size()), 6).append(owner.key);
  return out;
}

bool IsWakeRow(ActorView id) {
  return id.type == kRowType && id.key.size() >= 24 &&
         FromBigEndian(id.key.substr(0, 8)) == kWakeRowMark;
}

// Returns RowId::id, without copying the owner.
std::optional<uint64_t> IdIn(ActorView row) {
  if (row.type != kRowType || row.key.size() < 18 || IsWakeRow(row) || IsIndexRow(row))
    return std::nullopt;
  return FromBigEndian(row.key.substr(row.key.size() - 8));
}

}  // namespace

ActorId RowId::Encode() const { return {kRowType, PrefixOfRows(owner) + ToBigEndian(id)}; }

std::optional<RowId> RowId::Decode(const ActorId& id) {
  const std::optional<uint64_t> row = IdIn(id);
  if (!row) return std::nullopt;
  return RowId{ActorId(OwnerOf(id)), *row};
}

ActorId WakeRowId::Encode() const {
  return {kRowType,
          ToBigEndian(kWakeRowMark) + ToBigEndian(at_ms) + ToBigEndian(actor.type) + actor.key};
}

std::optional<WakeRowId> WakeRowId::Decode(const ActorId& id) {
  if (!IsWakeRow(id)) return std::nullopt;
  return WakeRowId{FromBigEndian(id.key.substr(8, 8)), ActorId(OwnerOf(id))};
}

ActorId IndexRowId::Encode() const {
  std::string key;
  key.reserve(16 + place.size());
  key.append(ToBigEndian(kIndexRowMark)).append(ToBigEndian(edition)).append(place);
  return {kRowType, std::move(key)};
}

std::optional<IndexRowId> IndexRowId::Decode(ActorView id) {
  if (!IsIndexRow(id)) return std::nullopt;
  return IndexRowId{FromBigEndian(id.key.substr(8, 8)), id.key.substr(16)};
}

ActorView OwnerOf(ActorView id) {
  if (id.type != kRowType || id.key.size() < 18) return id;
  if (IsIndexRow(id)) return {kIndexRowMark, {}};
  if (IsWakeRow(id)) return {FromBigEndian(id.key.substr(16, 8)), id.key.substr(24)};
  return {FromBigEndian(id.key.substr(0, 8)), id.key.substr(10, id.key.size() - 18)};
}

bool IsColdRow(ActorView id) { return IsColdRow(IdIn(id).value_or(0)); }

IdRange IdRange::Only(ActorView id) { return {ActorId(id), {id.type, std::string(id.key) + '\0'}}; }

IdRange IdRange::RowsOf(ActorView owner) {
  const std::string prefix = PrefixOfRows(owner);
  return {{kRowType, prefix}, {kRowType, prefix + std::string(9, '\xff')}};
}

IdRange IdRange::RowsBeforeCold(ActorView owner) {
  return {RowsOf(owner).first, RowId{ActorId(owner), uint64_t{1} << 62}.Encode()};
}

IdRange IdRange::RowsAfterCold(ActorView owner) {
  return {RowId{ActorId(owner), uint64_t{2} << 62}.Encode(), RowsOf(owner).end};
}

IdRange IdRange::ShardsOwnRows() { return {{kRowType, ""}, {kRowType, ToBigEndian(kWakeRowMark)}}; }

IdRange IdRange::WakeRows(uint64_t first_ms, uint64_t end_ms) {
  return {WakeRowId{first_ms}.Encode(), WakeRowId{end_ms}.Encode()};
}

}  // namespace troupe
