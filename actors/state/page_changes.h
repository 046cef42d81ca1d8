// PageChanges: the pages of an actor's StateMaps that were written or deleted (docs/protocol.md
// P6.26).
//
// Plain data. The bytes of a page never change, so all parts of a node share them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>

namespace troupe {

using SharedPage = std::shared_ptr<const std::string>;

inline size_t SizeOfPage(const SharedPage& page) { return page == nullptr ? 0 : page->size(); }

class PageChanges {
 public:
  // A null `page` deletes the page.
  void Set(uint64_t number, SharedPage page) {
    SharedPage& slot = pages_[number];
    bytes_ = bytes_ - SizeOfPage(slot) + SizeOfPage(page);
    slot = std::move(page);
  }
  // Adds the changes that were made before these ones. The time that this takes does not depend on
  // the size of `older`.
  void Merge(PageChanges older) {
    if (older.empty()) return;
    for (auto& [number, page] : pages_) older.Set(number, std::move(page));
    *this = std::move(older);
  }

  const std::map<uint64_t, SharedPage>& pages() const { return pages_; }
  bool empty() const { return pages_.empty(); }
  size_t bytes() const { return bytes_; }

 private:
  std::map<uint64_t, SharedPage> pages_;
  size_t bytes_ = 0;
};

}  // namespace troupe
