#include "troupe/testing/fake_sockets.h"

#include <map>
#include <optional>
#include <set>

#include "troupe/actors/worker/worker_extension.h"
#include "troupe/presence/protocol/visitor.h"
#include "troupe/runtime/fail.h"

namespace troupe::testing {

struct FakeSockets::Sessions {
  struct Session {
    std::set<ActorId> actors;
    std::optional<Visitor> connection;
  };

  Visitor& Connect(const std::string& user) {
    Require(!workers.empty(), "make FakeSockets before the first Get(), and keep a node alive");
    Session& session = of_user[user];
    if (session.connection) return *session.connection;
    session.connection.emplace(*workers.front(), user, "", ++connections);
    for (const ActorId& actor : session.actors) (void)session.connection->Join(actor);
    return *session.connection;
  }

  std::vector<Visits*> workers;  // The first has all connections.
  std::map<std::string, Session> of_user;
  uint64_t connections = 0;
};

class FakeSockets::InWorker final : public WorkerExtension {
 public:
  InWorker(const WorkerParts& worker, Sessions& sessions) : visits_(worker), sessions_(sessions) {
    sessions_.workers.push_back(&visits_);
  }
  ~InWorker() noexcept(false) override {
    if (sessions_.workers.front() == &visits_) {
      for (auto& [user, session] : sessions_.of_user) session.connection.reset();
    }
    std::erase(sessions_.workers, &visits_);
  }
  void Tick(absl::Time) override {
    for (const auto& [user, session] : sessions_.of_user) sessions_.Connect(user);
  }

 private:
  Visits visits_;
  Sessions& sessions_;
};

class FakeSockets::InProgram final : public Module {
 public:
  explicit InProgram(std::shared_ptr<Sessions> sessions) : sessions_(std::move(sessions)) {}
  std::shared_ptr<WorkerExtension> StartWorker(const WorkerParts& worker) const override {
    return std::make_shared<InWorker>(worker, *sessions_);
  }

 private:
  const std::shared_ptr<Sessions> sessions_;
};

FakeSockets::FakeSockets(Harness& harness)
    : harness_(harness), sessions_(std::make_shared<Sessions>()) {
  harness_.With<InProgram>(sessions_);
}

Task<void> FakeSockets::Join(const std::string& user, const Whom& actor) {
  harness_.cluster();
  return sessions_->Connect(user).Join(actor.id).then(
      [sessions = sessions_, user, actor] { sessions->of_user[user].actors.insert(actor.id); });
}

void FakeSockets::Leave(const std::string& user, const Whom& actor) {
  sessions_->Connect(user).Leave(actor.id);
  sessions_->of_user[user].actors.erase(actor.id);
  harness_.Advance(absl::ZeroDuration());
}

void FakeSockets::Vanish(const std::string& user) {
  sessions_->of_user.erase(user);
  harness_.Advance(absl::ZeroDuration());
}

}  // namespace troupe::testing
