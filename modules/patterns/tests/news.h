// ReaderActor: keeps the numbers of the items that it gets from a topic. EditorActor: publishes
// items.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "news.troupe.h"
#include "troupe/patterns/topic.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/task.h"

namespace troupe {

// Tells the actors of a test how to behave. Must outlive the cluster.
struct NewsOffice {
  std::set<std::string> stuck;            // Readers that never finish taking an item.
  std::map<std::string, int> overloaded;  // How many items a reader refuses as OVERLOADED.
  std::map<std::string, int> failing;     // How many items a reader refuses as FAILED.
  uint64_t items = 0;                     // How many items the readers have got together.
  // What a reader does with each item, before it keeps the number.
  std::map<std::string, std::function<Task<void>(ActorContext&, std::string text)>> reactions;
};

class ReaderActor final : public Reader::Actor {
 public:
  explicit ReaderActor(NewsOffice& office) : office_(office) {}

 private:
  Task<void> Item(uint64_t number, std::string text) override {
    const std::string key(context().key());
    ++office_.items;
    if (office_.stuck.contains(key)) co_await kj::Promise<void>(kj::NEVER_DONE);
    if (office_.overloaded[key]-- > 0) {
      co_await Fail(kj::Exception::Type::OVERLOADED, "not just now");
    }
    if (office_.failing[key]-- > 0) co_await Fail("not this one");
    if (office_.reactions.contains(key)) {
      auto reacted = office_.reactions.at(key)(context(), text);
      co_await reacted;
    }
    numbers_.push_back(number);
  }
  Task<void> About(News::Ref subject) override {
    subjects_ += subject.ToString() + ";";
    co_return;
  }
  Task<void> Missed(std::string, uint64_t count, uint64_t) override {
    missed_ += count;
    co_return;
  }
  Task<void> Read(Reader::ReadResults::Builder results) const override {
    auto numbers = results.initNumbers(static_cast<unsigned>(numbers_.size()));
    for (unsigned i = 0; i < numbers.size(); ++i) numbers.set(i, numbers_[i]);
    results.setMissed(missed_);
    results.setSubjects(subjects_);
    co_return;
  }
  Task<uint64_t> Follow(std::string topic) override {
    co_return co_await GetTopic<News>(context(), topic).Subscribe(Self());
  }
  Task<bool> Forget(std::string topic) override {
    co_return co_await GetTopic<News>(context(), topic).Unsubscribe(Self());
  }
  Task<void> Join(std::string topic) override {
    GetTopic<News>(context(), topic).TellSubscribe(Self());
    co_return;
  }
  Task<void> Leave(std::string topic) override {
    GetTopic<News>(context(), topic).TellUnsubscribe(Self());
    co_return;
  }

  void Save(ReaderState::Builder out) const override {
    auto numbers = out.initNumbers(static_cast<unsigned>(numbers_.size()));
    for (unsigned i = 0; i < numbers.size(); ++i) numbers.set(i, numbers_[i]);
    out.setMissed(missed_);
    out.setSubjects(subjects_);
  }
  void Load(ReaderState::Reader in) override {
    for (auto number : in.getNumbers()) numbers_.push_back(number);
    missed_ = in.getMissed();
    subjects_ = in.getSubjects().cStr();
  }

  NewsOffice& office_;
  std::vector<uint64_t> numbers_;
  uint64_t missed_ = 0;
  std::string subjects_;
};

class EditorActor final : public Editor::Actor {
  Task<uint64_t> Print(std::string topic, uint32_t items, bool fails) override {
    GetTopic<News>(context(), topic).Tell([&](auto& all) {
      for (uint32_t i = 0; i < items; ++i) all.Item(++printed_, "printed");
    });
    if (fails) co_await Fail("told to fail");
    co_return printed_;
  }
  Task<uint64_t> Ask(std::string topic) override {
    ++printed_;
    auto published =
        GetTopic<News>(context(), topic).Publish([&](auto& all) { all.Item(printed_, "asked"); });
    co_return co_await published;
  }
  Task<void> Order(std::string editor, std::string topic) override {
    context().Tell<Editor>(editor).Print(topic, 1, false);
    co_return;
  }
  Task<uint64_t> Printed() const override { co_return printed_; }
  void Save(EditorState::Builder out) const override { out.setPrinted(printed_); }
  void Load(EditorState::Reader in) override { printed_ = in.getPrinted(); }

  uint64_t printed_ = 0;
};

// An observer: an object in a client process, which subscribes to topics as actors do.
class NewsScreen final : public News::Actor {
 public:
  std::vector<uint64_t> numbers;
  uint64_t missed = 0;
  std::function<kj::Promise<void>()> on_item = []() -> kj::Promise<void> { return kj::READY_NOW; };

 private:
  Task<void> Item(uint64_t number, std::string) override {
    auto held = on_item();
    co_await held;
    numbers.push_back(number);
  }
  Task<void> About(News::Ref) override { co_return; }
  Task<void> Missed(std::string, uint64_t count, uint64_t) override {
    missed += count;
    co_return;
  }
};

}  // namespace troupe
