#include "troupe/actors/channels/dead_letters.h"

#include <utility>

#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr size_t kDeadTextBytesMax = 4 << 10;

// Describes the call of a dead letter that is kept by its caller. The key of the callee follows.
struct CalleeHead {
  uint64_t type;
  uint64_t interface_id;
  uint64_t method_id;
};
// Such a letter names this interface, which no actor has. So a node that ignores the CalleeHead
// cannot tell the call to the wrong actor.
constexpr uint64_t kSeeCalleeHead = 1;

// The note of a dead letter is a DeadNote and these texts: `what`, the error, and each effect. A
// CalleeHead may follow.
std::string NoteOf(const DeadLetter& dead, Letter::Kind kind) {
  std::string out(BytesOfNote(DeadNote{.at_ms = absl::ToUnixMillis(dead.at),
                                       .effects = static_cast<uint32_t>(dead.effects.size()),
                                       .was_returned = kind == Letter::Kind::kReturned}));
  const auto append = [&out](std::string_view text) {
    text = text.substr(0, kDeadTextBytesMax);
    AppendFlat(static_cast<uint16_t>(text.size()), out);
    out += text;
  };
  append(dead.what);
  append(dead.error);
  for (const std::string& effect : dead.effects) append(effect);
  if (dead.callee.type == 0) return out;
  AppendFlat(CalleeHead{dead.callee.type, dead.interface_id, dead.method_id}, out);
  append(dead.callee.key);
  return out;
}

DeadLetter Decode(const Letter& letter) {
  const Letter::Content call = letter.content();
  const auto& note = letter.note<DeadNote>();
  std::string_view in = call.note.substr(sizeof note);
  const auto take = [&in] {
    std::string_view text;
    uint16_t size;
    if (!TakeFlat(in, size) || !TakeBytes(in, size, text)) in = {};
    return std::string(text);
  };
  DeadLetter out{.id = letter.id(),
                 .at = absl::FromUnixMillis(note.at_ms),
                 .what = take(),
                 .error = take(),
                 .actor = ActorId(call.target),
                 .caller = ActorId(call.caller),
                 .interface_id = call.interface_id,
                 .method_id = call.method_id,
                 .params = letter.params(),
                 .metadata = call.metadata};
  while (out.effects.size() < note.effects && (out.effects.empty() || !in.empty()))
    out.effects.push_back(take());
  if (CalleeHead callee; call.interface_id == kSeeCalleeHead && TakeFlat(in, callee)) {
    out.caller = out.actor;
    out.callee = {callee.type, take()};
    out.interface_id = callee.interface_id;
    out.method_id = static_cast<uint16_t>(callee.method_id);
  }
  return out;
}

// Returns the one-way call for a retry. It asks for no reply, because the first call has had one if
// it wanted one.
Letter ToldAgain(const Letter& letter, const DeadLetter& dead) {
  Letter::Content call = letter.content();
  if (dead.callee.type != 0) {
    call.caller = dead.caller;
    call.target = dead.callee;
    call.interface_id = dead.interface_id;
    call.method_id = dead.method_id;
  }
  call.kind = letter.note<DeadNote>().was_returned ? Letter::Kind::kReturned : Letter::Kind::kCall;
  call.note = {};
  // The retry needs another name, or a call that has crashed a node would be refused without a try.
  call.descent += 1;
  return Letter(call);
}

}  // namespace

Letter MakeDeadLetterOfLost(const Letter& told, std::string what, absl::Time now) {
  Letter::Content call = told.content();
  const std::string note = NoteOf({.at = now,
                                   .what = std::move(what),
                                   .error = Words(LostWithItsReceiver(told)),
                                   .callee = ActorId(call.target),
                                   .interface_id = call.interface_id,
                                   .method_id = call.method_id},
                                  call.kind);
  call.target = std::exchange(call.caller, {});
  call.interface_id = kSeeCalleeHead;
  call.kind = Letter::Kind::kDead;
  call.note = note;
  Letter letter(call);
  letter.Stamp(told.postmark());
  return letter;
}

std::string DeadLetters::DescribeOne() const {
  const DeadLetter dead = Decode(*by_actor_.begin()->second);
  return dead.what + ": " + dead.error;
}

void DeadLetters::Load(HeldLetter& dead) {
  by_actor_.emplace(dead.target(), &dead);
  bytes_ += dead.bytes().size();
}

void DeadLetters::Add(const Letter::Postmark& postmark, Letter::Content call,
                      const DeadLetter& dead) {
  const std::string note = NoteOf(dead, std::exchange(call.kind, Letter::Kind::kDead));
  call.note = note;
  if (dead.callee.type != 0) call.interface_id = kSeeCalleeHead;
  Letter letter(call);
  letter.Stamp(postmark);
  Load(log_.Add(std::move(letter)));
}

DeadLetters::ByActor::iterator DeadLetters::Remove(ByActor::iterator dead) {
  HeldLetter& letter = *dead->second;
  const auto next = by_actor_.erase(dead);
  bytes_ -= letter.bytes().size();
  log_.Remove(letter);
  return next;
}

std::vector<Letter> DeadLetters::ForEach(absl::FunctionRef<Visit(const DeadLetter&)> visit) {
  std::vector<Letter> retried;
  for (auto at = by_actor_.begin(); at != by_actor_.end();) {
    const DeadLetter dead = Decode(*at->second);
    const Visit choice = visit(dead);
    if (choice == Visit::kStop) break;
    const bool retries = choice == Visit::kRetry && dead.may_be_retried();
    if (retries) retried.push_back(ToldAgain(*at->second, dead));
    at = retries || choice == Visit::kDiscard ? Remove(at) : std::next(at);
  }
  return retried;
}

size_t DeadLetters::DiscardAllOf(ActorView actor) {
  const size_t before = size();
  for (auto [at, end] = by_actor_.equal_range(actor); at != end;) at = Remove(at);
  return before - size();
}

}  // namespace troupe
