// Diaries: test actors that are often deactivated or erased, or fail, and clients that check
// whether the contents of these actors are still right.
//
// A diary is a counter. It is deactivated when it is idle or asks for that, and it is sometimes
// erased. Some of its calls, activations, timers and reminders fail. Each second, a reminder makes
// the diary call another actor, the tower. The values that clients see must be linearizable.
// Erasing a diary sets its value to 0. Each reminder must be handled once, in order, and must cause
// one call to the tower. A reminder that fails before that call is retried, and one that fails
// after it is not.
//
// Diaries need the simulator, because all their actors and the checker share one DiaryHabits.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "diary.capnp.h"
#include "troupe/storm/workload.h"

namespace troupe::sim {

// The behavior of all diaries of a run, chosen by the seed. All DiaryActor objects of the run share
// this object.
struct DiaryHabits {
  explicit DiaryHabits(Random random);

  bool Fails() { return random.Chance(failures); }

  ActorTypeOptions options;
  Random random;
  double failures = 0;  // The probability that a timer, reminder or activation fails.
  // True if the wall clocks of nodes may jump by minutes. Then reminders may be missed or come
  // twice.
  bool clocks_jump = false;
  // The reminders that have failed after their effect, each as the diary's key and the due time.
  std::set<std::pair<std::string, int64_t>> failed;
};

class Diaries final : public Workload {
 public:
  static void Register(Registry& registry, std::shared_ptr<DiaryHabits> habits);

  // Adds two clients to the cluster.
  Diaries(Testbed& bed, Random random, std::shared_ptr<DiaryHabits> habits);

  void Start() override;
  // Checks all diaries until they handle their reminders on time.
  void Check() override;

 private:
  struct Told {
    std::vector<int64_t> served;
    std::vector<std::pair<std::string, int64_t>> rung;
  };
  struct Call {
    std::string client, key;
    bool fails = false;
    History::Number number = 0;
  };

  void Ask(const std::string& key);
  // Begins no more calls. From now on, the timers, reminders and activations of the diaries (test
  // actors) no longer fail on purpose.
  void Stop() override;
  // Returns true if all diaries handle their reminders on time. Reports errors in the diaries'
  // state. If `last` is true, also reports late reminders.
  bool Judge(bool last);
  void Next(const std::string& client);
  // Makes one or several calls of add() at once. One of these calls may also ask the diary to
  // deactivate itself.
  void Add(const std::string& client, const std::string& key, Diary::Client diary);
  std::string AnyKey();
  Call Begin(const std::string& client, const std::string& key, const std::string& call,
             uint64_t by);
  void Watch(const Call& call, kj::Promise<void> promise);
  void Returned(const Call& call, uint64_t value, kj::StringPtr wrong);
  void Ended(const Call& call, const kj::Exception& exception);
  void Wrong(const std::string& key, kj::StringPtr wrong);

  const std::shared_ptr<DiaryHabits> habits_;
  // Number of calls to each diary. After kCallsMax calls, a new diary replaces the old one.
  std::map<int, int> calls_;
  std::set<std::string> keys_;
  std::map<std::string, Told> told_;
  uint64_t next_order_ = 1;
};

}  // namespace troupe::sim
