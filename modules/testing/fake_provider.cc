#include "troupe/testing/fake_provider.h"

#include <optional>

#include "troupe/fetch/retries.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/testing/watch.h"

namespace troupe::testing {

struct FakeProvider::Work {
  WebRequest request;
  absl::Time arrived;
  std::optional<WebAnswer> answer = std::nullopt;
};

Task<WebAnswer> FakeProvider::Answer(Watch& watch, Host& host, WebRequest request) {
  constexpr absl::Duration kOnTheWay = absl::Milliseconds(5);
  const std::string key(FindHeader(request.headers, kIdempotencyKeyHeader));
  const bool has_key = !key.empty() && HasEffect(request);
  std::shared_ptr<Work> unkept;
  std::shared_ptr<Work>& known = has_key ? keys_[WithoutSecrets(request.url) + " " + key] : unkept;
  const absl::Time now = host.clock().WallNow();
  const bool is_first = known == nullptr || now - known->arrived > options_.keeps_keys;
  if (is_first) {
    known = std::make_shared<Work>(Work{request, now});
    watch.after(options_.takes, [&watch, work = known] {
      if (kj::runCatchingExceptions([&] { work->answer = watch.web(work->request); }) != nullptr)
        work->answer = WebAnswer{500, {}, "the provider has failed"};
    });
  }
  const std::shared_ptr<Work> work = known;
  const bool is_lost = is_first && has_key && options_.loses_first_answers && request.may_retry;
  do {
    auto travels = host.timer().afterDelay(
        ToKj(kOnTheWay +
             (is_first && !is_lost && !work->answer ? options_.takes : absl::ZeroDuration())));
    co_await travels;
  } while (is_first && !is_lost && !work->answer);
  if (is_lost) Throw(Disconnected("the provider has closed the connection"));
  if (work->request.url != request.url || work->request.body != request.body)
    co_return WebAnswer{422, {}, "this idempotency key was used with another request"};
  if (!work->answer) co_return WebAnswer{409, {}, "a request with this key is under way"};
  WebAnswer answer = *work->answer;
  if (!is_first) answer.headers.emplace_back("Idempotent-Replayed", "true");
  co_return answer;
}

}  // namespace troupe::testing
