#include "troupe/actors/main.h"
#include "cart.h"
#include "customer.h"
#include "product.h"
#include "purchase.h"
#include "troupe/public_port/public_port.h"

int main(int argc, char** argv) {
  return troupe::Main(argc, argv)
      .Host<ProductActor>()
      .ProvideFlags<ShopConfig>()
      .Host<CartActor>()
      .Host<CustomerActor>()
      .Host<PurchaseActor>()
      .Host<OrderListActor>()
      .With<troupe::PublicPort>()
      .Run();
}
