#include "troupe/actors/activation/kept_fields.h"

#include <algorithm>

#include "troupe/actors/actor.h"
#include "troupe/actors/schemas/unknown_fields.h"

namespace troupe {
namespace {

// Initializes `root` as a struct that is at least as large as `other`, and as the given size.
capnp::AnyStruct::Builder InitToHold(capnp::AnyPointer::Builder root,
                                     capnp::AnyStruct::Reader other, size_t data_words = 0,
                                     unsigned pointers = 0) {
  data_words = std::max(data_words, other.getDataSection().size() / sizeof(capnp::word));
  pointers = std::max(pointers, other.getPointerSection().size());
  return root.initAsAnyStruct(static_cast<uint16_t>(data_words), static_cast<uint16_t>(pointers));
}

class PrefilledRoot final : public MessageRoot {
 public:
  PrefilledRoot(OutgoingMessage& message, capnp::AnyStruct::Reader fields)
      : message_(message), fields_(fields) {}
  capnp::AnyPointer::Builder root() override { return message_.root(); }

 private:
  capnp::AnyStruct::Builder InitStruct(uint16_t data_words, uint16_t pointers) override {
    auto out = InitToHold(root(), fields_, data_words, pointers);
    std::ranges::copy(fields_.getDataSection(), out.getDataSection().begin());
    const auto kept = fields_.getPointerSection();
    for (unsigned i = 0; i < kept.size(); ++i) out.getPointerSection()[i].set(kept[i]);
    return out;
  }

  OutgoingMessage& message_;
  capnp::AnyStruct::Reader fields_;
};

}  // namespace

std::unique_ptr<KeptFields> KeptFields::Take(const UnknownFields& unknown,
                                             capnp::AnyStruct::Reader state) {
  auto kept = std::make_unique<KeptFields>();
  auto fields = InitToHold(kept->message_.root(), state);
  if (!unknown.CopyKeepable(state, fields)) return nullptr;
  kept->fields_ = fields.asReader();
  return kept;
}

void KeptFields::SaveWith(const ActorBase& actor, OutgoingMessage& out) const {
  PrefilledRoot root(out, fields_);
  actor.SaveState(root);
}

}  // namespace troupe
