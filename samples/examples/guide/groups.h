// The example of docs/guide/groups.md: a catalog asks all its products for their stock.
#pragma once

#include "guide.troupe.h"
#include "shop.troupe.h"
#include "troupe/actors/call_all.h"
#include "troupe/patterns/group.h"

class CatalogActor final : public Catalog::Actor {
  Task<void> Add(std::string product) override {
    co_await Products().Join(context().Get<Product>(product));
  }
  Task<Catalog::InStockReply> InStock() const override {
    const std::vector<Product::Ref> products = co_await Products().Members();
    auto asked = troupe::CallAll(products, [](const Product::Ref& product) {
      return product.WithDeadline(absl::Seconds(1)).Look();
    });
    auto outcomes = co_await asked;

    Catalog::InStockReply reply;
    for (size_t i = 0; i < products.size(); ++i) {
      if (!outcomes[i].ok()) {
        reply.unknown.push_back(products[i].key());
      } else if (outcomes[i].value().stock > 0) {
        reply.products.push_back(products[i].key());
      }
    }
    co_return reply;
  }

  troupe::GroupOf<Product> Products() const {
    return troupe::GetGroup<Product>(context(), context().key());
  }
};
