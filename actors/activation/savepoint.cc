#include "troupe/actors/activation/savepoint.h"

#include <vector>

#include "troupe/actors/replication.capnp.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/wire_id.h"

namespace troupe {
namespace {

constexpr uint64_t kSavepointHead = IdOfRow(kSavepointTable, kHeadRow);
constexpr uint64_t kSavedState = IdOfRow(kSavepointTable, 1);
constexpr uint64_t kHeldLetters = IdOfRow(kSavepointTable, 2);
constexpr uint64_t OldValueOf(uint64_t id) { return id | uint64_t{1} << 63; }

}  // namespace

std::unique_ptr<Savepoint> Savepoint::Load(ActorRows& rows) {
  const Row head = rows.Read(kSavepointHead);
  if (head == nullptr) return nullptr;
  MessageIn<wire::Savepoint> in(*head);
  auto out = std::make_unique<Savepoint>(Savepoint{in->getHolder(), ReadId(in->getClaim()),
                                                   TextOf(in->getNote()), in->getTurn(),
                                                   rows.Read(kSavedState)});
  if (out->state == nullptr) out->state = std::make_shared<const std::string>();
  for (const uint64_t id : in->getChanged()) out->changed.insert(id);
  out->bytes = in->getBytes();
  out->letters = rows.Read(kHeldLetters);
  for (const Letter& letter : out->ListLetters()) letter.Check();
  return out;
}

ActorId Savepoint::RowOfState(const ActorId& actor) { return RowId{actor, kSavedState}.Encode(); }
ActorId Savepoint::RowOfLetters(const ActorId& actor) {
  return RowId{actor, kHeldLetters}.Encode();
}

Row Savepoint::ReadFinal(absl::FunctionRef<Row(uint64_t id)> read, uint64_t id) {
  const Row head = read(kSavepointHead);
  if (head == nullptr) return read(id);
  const MessageIn<wire::Savepoint> in(*head);
  for (const uint64_t changed : in->getChanged()) {
    if (changed == id) return read(OldValueOf(id));
  }
  return read(id);
}

void Savepoint::Write(ActorRows& rows) const {
  WriteHead(rows);
  if (!state->empty()) rows.Set(kSavedState, state);
}

void Savepoint::WriteHead(ActorRows& rows) const {
  MessageOut<wire::Savepoint> out;
  out->setHolder(holder);
  WriteId(claim, out->initClaim());
  out->setNote(DataOf(note));
  out->setTurn(turn);
  auto ids = out->initChanged(static_cast<unsigned>(changed.size()));
  for (unsigned i = 0; const uint64_t id : changed) ids.set(i++, id);
  out->setBytes(bytes);
  rows.Set(kSavepointHead, std::make_shared<const std::string>(out.ToBytes()));
}

bool Savepoint::Cover(ActorRows& rows) {
  std::vector<std::pair<uint64_t, Row>> fresh;
  size_t all_bytes = bytes;
  for (const auto& [id, row] : rows.unsaved().list()) {
    if (changed.contains(id)) continue;
    all_bytes += SizeOfRow(fresh.emplace_back(id, rows.Saved(id)).second);
  }
  if (fresh.empty()) return true;
  if (changed.size() + fresh.size() > kSavepointRowsMax || all_bytes > kSavepointBytesMax) {
    return false;
  }
  bytes = all_bytes;
  for (auto& [id, old] : fresh) {
    changed.insert(id);
    rows.Set(OldValueOf(id), std::move(old));
  }
  WriteHead(rows);
  return true;
}

void Savepoint::HoldBack(std::span<const Letter> told, ActorRows& rows) {
  std::string all = letters == nullptr ? "" : *letters;
  for (const Letter& letter : told) all += letter.bytes();
  rows.Set(kHeldLetters, letters = std::make_shared<const std::string>(std::move(all)));
}

std::vector<Letter> Savepoint::ListLetters() const {
  std::vector<Letter> out;
  if (letters == nullptr) return out;
  for (std::string_view in = *letters; !in.empty();) out.push_back(Letter::Take(in).Copy());
  return out;
}

void Savepoint::PutRowsBack(ActorRows& rows) const {
  for (const uint64_t id : changed) {
    rows.Set(id, rows.Saved(OldValueOf(id)), ActorRows::Trust::kUnchecked);
  }
}

void Savepoint::Delete(ActorRows& rows) const {
  for (const uint64_t id : changed) rows.Set(OldValueOf(id), nullptr);
  rows.Set(kSavedState, nullptr);
  if (letters != nullptr) rows.Set(kHeldLetters, nullptr);
  rows.Set(kSavepointHead, nullptr);
}

}  // namespace troupe
