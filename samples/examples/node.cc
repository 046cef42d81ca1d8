// troupe-examples: one node for all examples of the guide and the patterns. See README.md.
#include "account.h"
#include "cart.h"
#include "customer.h"
#include "guide/calls.h"
#include "guide/failure.h"
#include "guide/groups.h"
#include "guide/indexes.h"
#include "guide/later.h"
#include "guide/schemas.h"
#include "guide/state.h"
#include "guide/streams.h"
#include "guide/web_services.h"
#include "guide/workflows.h"
#include "patterns/game_room.h"
#include "patterns/hot_key.h"
#include "patterns/inlet.h"
#include "patterns/meter.h"
#include "patterns/outlet.h"
#include "patterns/rate_limiter.h"
#include "patterns/saga.h"
#include "patterns/scheduled_job.h"
#include "patterns/unique_value.h"
#include "product.h"
#include "purchase.h"
#include "troupe/actors/main.h"

int main(int argc, char** argv) {
  troupe::Main node(argc, argv);

  // The samples bank and shop, on which the guide builds.
  node.Host<AccountActor>();
  node.ProvideFlags<ShopConfig>().Host<ProductActor>().Host<CartActor>().Host<CustomerActor>();
  node.Host<PurchaseActor>().Host<OrderListActor>();

  // The guide.
  node.Host<PrimeCounterActor>().Host<PrimeSurveyActor>().Host<DoorbellActor>().Know<Chime>();
  node.Host<TickerActor>({.supervision = {.failures_max = 3, .window = absl::Minutes(5)}});
  node.Host<CourierActor>().Host<DispatcherActor>();
  node.Host<AuctionActor>().Host<DigestActor>().Host<LampActor>();
  node.Host<NotepadActor>({.idle_timeout = absl::Minutes(1)});
  node.Host<GaugeActor>().Host<ArchiveActor>().Host<LogFileActor>().Host<DeviceActor>();
  node.Host<MealActor>().Host<RestaurantActor>();
  node.Host<CatalogActor>().Host<troupe::Group>();
  node.Host<DonationActor>().Host<InboxActor>().Host<SubscriptionActor>();

  // The patterns.
  node.Host<VendorActor>().Host<TravelerActor>();
  node.Host<RateLimiterActor>({.expire_after = absl::Minutes(10)});
  node.Host<StockCheckActor>();
  node.Host<MemberActor>().Host<EmailIndexActor>();
  node.Host<LikeStripeActor>().Host<LikeTotalActor>();
  node.Host<GameActor>({.expire_after = absl::Hours(24)}).Host<troupe::Topic>().Know<GameEvents>();
  node.Host<InletActor>().Host<MeterActor>().Host<OutletActor>();
  return node.Run();
}
