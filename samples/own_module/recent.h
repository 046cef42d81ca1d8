// Recent: a module that is not part of troupe. It gives actors a new kind of replicated state: a
// queue of texts. Each is deleted when its time is over and all older ones are gone. Adding one
// replicates only this text.
#pragma once

#include <string>
#include <vector>

#include "troupe/actors/actor.h"
#include "troupe/actors/module.h"
#include "troupe/actors/module_context.h"

// The head row: the texts are in the rows from `first` to before `next`.
struct Span {
  uint64_t first = 1, next = 1;

  std::string Encode() const {
    return first == next ? "" : std::to_string(first) + " " + std::to_string(next);
  }
  static Span Decode(const std::string& row) {
    return {std::stoull(row), std::stoull(row.substr(row.find(' ')))};
  }
};

class Recent final : public troupe::ActorPart {
 public:
  static constexpr troupe::TableId kTable = troupe::kFirstOwnTable;
  explicit Recent(troupe::ActorAccess& actor) : actor_(actor) {}

  static Recent& Of(troupe::ActorContext& context) {
    troupe::ActorAccess& actor = troupe::ModuleContext::Of(context).Access("Recent");
    return static_cast<Recent&>(actor.Part(kTable, "RecentModule", "Recent"));
  }
  // For $readOnly methods, whose context is const.
  static const Recent& Of(const troupe::ActorContext& context) {
    return Of(troupe::ModuleContext::Of(context));
  }

  void Add(const std::string& text, absl::Duration life) {
    actor_.Require(troupe::ActorAccess::Turn::kChanging, "Recent::Add()");
    Span span = head_.Get();
    const int64_t end = absl::ToUnixMillis(actor_.WallNow() + life);
    rows_.Write(span.next++, std::to_string(end) + " " + text);
    head_.Set(span);
  }

  std::vector<std::string> List() const {
    std::vector<std::string> texts;
    for (uint64_t i = head_.Get().first; i < head_.Get().next; ++i) {
      const troupe::Row row = rows_.Read(i);
      texts.push_back(row->substr(row->find(' ') + 1));
    }
    return texts;
  }

 private:
  troupe::WakeTime NextWake() const override {
    const troupe::Row oldest = rows_.Read(head_.Get().first);
    if (oldest == nullptr) return {};
    return {.at = absl::FromUnixMillis(std::stoll(*oldest))};
  }
  void Wake(absl::Time now, std::optional<std::string_view>) override {
    while (NextWake().at <= now) DeleteOldest();
    actor_.Commit();
  }
  void OnErase() override {
    while (!NextWake().never()) DeleteOldest();
  }

  void DeleteOldest() {
    Span span = head_.Get();
    rows_.Delete(span.first++);
    head_.Set(span);
  }

  troupe::ActorAccess& actor_;
  troupe::Rows rows_ = actor_.rows(kTable);
  troupe::HeadRow<Span> head_{rows_};
};

class RecentModule final : public troupe::Module {
  troupe::TableId table() const override { return Recent::kTable; }
  std::unique_ptr<troupe::ActorPart> MakePart(troupe::ActorAccess& actor) const override {
    return std::make_unique<Recent>(actor);
  }
};
