#include "troupe/actors/node/status_questions.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/call.capnp.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

void SendStatusPull(Link& link, uint64_t number) {
  capnp::MallocMessageBuilder message;
  message.initRoot<wire::StatusPull>().setNumber(number);
  link.stream().Send(wire::KIND_STATUS_PULL, message);
}

}  // namespace

kj::Promise<Payload> StatusQuestions::Ask(std::string node, absl::Duration limit) {
  const uint64_t number = next_question_++;
  auto paf = kj::newPromiseAndFulfiller<Payload>();
  questions_[number] = {node, kj::mv(paf.fulfiller)};
  if (auto* link = links_.Find(node)) SendStatusPull(*link, number);
  auto late = host_.timer()
                  .afterDelay(ToKj(limit))
                  .then([this, node, number, limit]() -> kj::Promise<Payload> {
                    auto question = questions_.extract(number);
                    // If the question is no longer open, its answer came just before the time
                    // limit: do not fail.
                    if (question.empty()) return kj::NEVER_DONE;
                    std::string text =
                        absl::StrCat("node ", node, " did not tell its status within ",
                                     absl::FormatDuration(limit));
                    auto trouble = troubles_.find(node);
                    if (trouble != troubles_.end()) absl::StrAppend(&text, "; ", trouble->second);
                    question.mapped().answer->reject(Overloaded(text));
                    return kj::NEVER_DONE;
                  });
  return paf.promise.exclusiveJoin(kj::mv(late));
}

void StatusQuestions::OnLinkUp(const std::string& node, Link& link) {
  for (const auto& [number, question] : questions_) {
    if (question.node == node) SendStatusPull(link, number);
  }
}

void StatusQuestions::OnAnswer(kj::Own<Frame> frame) {
  auto status = Payload::Of(kj::mv(frame));
  capnp::FlatArrayMessageReader reader(status.words());
  auto it = questions_.find(reader.getRoot<wire::StatusFrame>().getNumber());
  if (it == questions_.end()) return;
  it->second.answer->fulfill(std::move(status));
  questions_.erase(it);
}

}  // namespace troupe
