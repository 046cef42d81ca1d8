#include "client_load.h"

#include <algorithm>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <stdexcept>

#include "features.troupe.h"
#include "troupe/actors/client.h"
#include "troupe/patterns/topic.h"
#include "troupe/queries/queries.h"
#include "troupe/transactions/transaction.h"

namespace {

using troupe::Task;

// What a work needs for one call.
struct Job {
  troupe::Client& client;
  const ClientLoadOptions& options;
  Workload& workload;
  const std::vector<Item::Value>& items;
  int key;

  template <typename Interface>
  auto To() const {
    return client.Get<Interface>(KeyText(key));
  }
  uint32_t size() const { return static_cast<uint32_t>(options.size); }
  uint32_t Pick() const { return static_cast<uint32_t>(workload.Pick()); }
  // Picks one counter from each of size() ranges, so all transactions lock in the same order.
  std::vector<std::string> Counters() const {
    const int range = workload.options().picks / options.size;
    std::vector<std::string> keys(size());
    for (int i = 0; std::string & one : keys) one = KeyText(i++ * range + workload.Pick() % range);
    return keys;
  }
};

template <typename Interface>
Task<uint64_t> FillEntries(const Job& job) {
  constexpr uint32_t kAtOnce = 2000;  // Keeps each turn short.
  const auto entries = job.To<Interface>();
  for (uint32_t from = 0; from < job.size(); from += kAtOnce) {
    co_await entries.Fill(from, std::min(from + kAtOnce, job.size()));
  }
  co_return 0;
}

Task<uint64_t> ListShelf(const Job& job) {
  const auto items = co_await job.To<Shelf>().List();
  co_return items.back().id;
}

Task<uint64_t> ViewProfile(const Job& job) {
  const Person::Value person = co_await job.To<Profile>().View();
  co_return static_cast<uint64_t>(person.cents);
}

Task<uint64_t> TransferFromClient(const Job& job) {
  const std::vector<std::string> counters = job.Counters();
  auto adding = Transact(job.client, [&](troupe::Transaction& transaction) -> Task<void> {
    for (const std::string& key : counters) co_await transaction.Get<Counter>(key).Add(1);
  });
  co_await adding;
  co_return counters.size();
}

Task<uint64_t> SubscribeCounter(const Job& job) {
  auto subscribing = GetTopic<News>(job.client, job.options.text).Subscribe(job.To<Counter>());
  co_await subscribing;
  co_return 0;
}

Task<uint64_t> PublishNews(const Job& job) {
  const auto say = [](auto& all) { all.Said(std::string(100, 'x')); };
  auto publishing = GetTopic<News>(job.client, job.options.text).Publish(say);
  co_await publishing;
  co_return 0;
}

Task<uint64_t> CountProfiles(const Job& job) {
  return troupe::ActorQueries(job.client).Count<Profile>({.where = "cents > 0"});
}

Task<uint64_t> ListProfiles(const Job& job) {
  const troupe::ActorQuery query{.limit = job.size(), .with_state = true};
  auto listing = troupe::ActorQueries(job.client).List<Profile>(query);
  const troupe::ActorPage page = co_await listing;
  co_return page.actors.size();
}

Task<uint64_t> FindParcels(const Job& job) {
  const troupe::IndexRange<absl::Time> newest{.descending = true, .limit = job.size()};
  auto finding = troupe::Find<Parcel>(job.client).ByDepot(job.Pick(), newest);
  const troupe::IndexPage page = co_await finding;
  co_return page.keys.size();
}

// A work makes one call, and returns the number by which rows.py checks the answer.
using Work = Task<uint64_t> (*)(const Job&);
using Works = std::map<std::string, Work>;

template <typename Interface>
void AddWorksOfEntries(const std::string& type, Works& works) {
  works[type + ".fill"] = FillEntries<Interface>;
  works[type + ".change"] = [](const Job& job) { return job.To<Interface>().Change(job.Pick()); };
  works[type + ".total"] = [](const Job& job) { return job.To<Interface>().Total(); };
}

Work WorkNamed(const std::string& name) {
  using J = const Job&;
  Works works = {
      {"Counter.fill", [](J job) { return job.To<Counter>().Set(job.size()); }},
      {"Counter.total", [](J job) { return job.To<Counter>().Add(0); }},
      {"Counter.add", [](J job) { return job.To<Counter>().Add(1); }},
      {"Counter.value", [](J job) { return job.To<Counter>().Value(); }},
      {"Counter.remind", [](J job) { return job.To<Counter>().Remind(job.workload.NewId()); }},
      {"Counter.transfer", TransferFromClient},
      {"Counter.subscribe", SubscribeCounter},
      {"News.said", PublishNews},
      {"Teller.ask", [](J job) { return job.To<Teller>().Ask(job.Counters()); }},
      {"Teller.notify", [](J job) { return job.To<Teller>().Notify(job.Counters()); }},
      {"Teller.scatter", [](J job) { return job.To<Teller>().Scatter(job.Counters()); }},
      {"Teller.transfer", [](J job) { return job.To<Teller>().Transfer(job.Counters()); }},
      {"Teller.post", [](J job) { return job.To<Teller>().Post(job.options.text); }},
      {"Teller.sell",
       [](J job) { return job.To<Teller>().Sell(job.workload.NewId(), job.size()).Result(); }},
      {"Teller.count", [](J job) { return job.To<Teller>().Count(job.workload.NewId()).Result(); }},
      {"Teller.total", [](J job) { return job.To<Teller>().Total(); }},
      {"Profile.fill",
       [](J job) { return job.To<Profile>().Fill(static_cast<uint64_t>(job.key)); }},
      {"Profile.total", [](J job) { return job.To<Profile>().Total(); }},
      {"Profile.login", [](J job) { return job.To<Profile>().Login(); }},
      {"Profile.view", ViewProfile},
      {"Profile.count", CountProfiles},
      {"Profile.list", ListProfiles},
      {"Parcel.fill", [](J job) { return job.To<Parcel>().Fill(static_cast<uint64_t>(job.key)); }},
      {"Parcel.scan", [](J job) { return job.To<Parcel>().Scan(); }},
      {"Parcel.total", [](J job) { return job.To<Parcel>().Total(); }},
      {"Parcel.depot", [](J job) { return job.To<Parcel>().Depot(); }},
      {"Parcel.find", FindParcels},
      {"Shelf.toggle", [](J job) { return job.To<Shelf>().Toggle(); }},
      {"Shelf.list", ListShelf},
      {"Shelf.sum", [](J job) { return job.To<Shelf>().Sum(job.items); }},
      {"Shelf.put", [](J job) { return job.To<Shelf>().Put(job.items); }},
      {"Ledger.toggle", [](J job) { return job.To<Ledger>().Toggle(job.Pick()); }}};
  AddWorksOfEntries<Shelf>("Shelf", works);
  AddWorksOfEntries<Ledger>("Ledger", works);
  AddWorksOfEntries<Catalog>("Catalog", works);
  AddWorksOfEntries<Archive>("Archive", works);
  if (!works.contains(name)) throw std::runtime_error("the client has no work " + name);
  return works[name];
}

class ClientLoad {
 public:
  ClientLoad(const ClientLoadOptions& options, Workload& workload)
      : options_(options),
        workload_(workload),
        work_(WorkNamed(options.work)),
        client_({.nodes = options.nodes, .certs = options.certs, .own_thread = options.threads}) {
    client_.Wait(client_.Connected(absl::Seconds(30)));
    if (options.work == "Shelf.sum" || options.work == "Shelf.put") {
      items_ = client_.Wait(client_.Get<Shelf>(KeyText(0)).List());
    }
  }

  void Run() {
    if (!options_.threads) return client_.Wait(CallOnLoop());
    std::vector<std::future<void>> threads(static_cast<size_t>(workload_.options().callers));
    for (auto& thread : threads) thread = std::async(std::launch::async, [this] { Block(); });
    for (auto& thread : threads) thread.get();
  }

 private:
  Job JobOf(const Workload::Call& call) {
    return {client_, options_, workload_, items_, static_cast<int>(call.key)};
  }

  Task<void> CallOnLoop() {
    std::vector<Task<void>> callers;
    while (std::ssize(callers) < workload_.options().callers) callers.push_back(Await());
    for (Task<void>& caller : callers) co_await caller;
  }
  Task<void> Await() {
    while (const auto call = workload_.Begin()) {
      const Job job = JobOf(*call);
      auto answer = work_(job);
      const uint64_t value = co_await answer;
      workload_.End(*call, static_cast<double>(value));
    }
  }

  // Suits only works that are a single call, and that do not use the workload.
  void Block() {
    std::unique_lock lock(mutex_);
    while (const auto call = workload_.Begin()) {
      lock.unlock();
      const uint64_t value = work_(JobOf(*call)).Wait();
      lock.lock();
      workload_.End(*call, static_cast<double>(value));
    }
  }

  const ClientLoadOptions options_;
  Workload& workload_;
  const Work work_;
  troupe::Client client_;
  std::vector<Item::Value> items_;
  std::mutex mutex_;  // Guards the workload among threads.
};

}  // namespace

std::function<void()> ConnectClientLoad(const ClientLoadOptions& options, Workload& workload) {
  return [load = std::make_shared<ClientLoad>(options, workload)] { load->Run(); };
}
