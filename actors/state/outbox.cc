#include "troupe/actors/state/outbox.h"

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

// An OutboxList keeps its calls in pages of at most this many entries. Changing a shared list
// copies one page, and one pointer for each page. The square root of kOutboxMax minimizes that sum.
constexpr size_t kPageEntriesMax = 64;

const OutboxList& ListOf(const OutboxSnapshot& list) {
  static const OutboxList kNone;
  return list == nullptr ? kNone : *list;
}

ToldNumber NumberOf(const SharedTold& told) { return told->number; }

std::string Kept(OutboxReserve reserve) {
  if (reserve.entries == 0) return "";
  return absl::StrCat("; room for ", reserve.entries,
                      " more is reserved for notices to the actors that watch it");
}

}  // namespace

bool operator==(const Told& a, const Told& b) {
  return a.number == b.number && a.target == b.target && a.interface_id == b.interface_id &&
         a.method_id == b.method_id && a.id == b.id && a.metadata == b.metadata &&
         a.params.words().asBytes() == b.params.words().asBytes();
}

// ---- OutboxList

bool operator==(const OutboxList& a, const OutboxList& b) {
  return std::ranges::equal(a.ListAfter({}), b.ListAfter({}),
                            [](const auto& one, const auto& other) { return *one == *other; });
}

// Returns the index of the first page that has `number` or a higher number. Returns the number of
// pages if there is no such page.
size_t OutboxList::PageOf(ToldNumber number) const {
  const auto last_of = [](const auto& page) { return page->back()->number; };
  return static_cast<size_t>(std::ranges::lower_bound(pages_, number, {}, last_of) -
                             pages_.begin());
}

OutboxList::Page& OutboxList::Own(size_t page) {
  if (pages_[page].use_count() > 1) pages_[page] = std::make_shared<Page>(*pages_[page]);
  return *pages_[page];
}

std::vector<SharedTold> OutboxList::ListAfter(ToldNumber after) const {
  std::vector<SharedTold> out;
  for (size_t i = PageOf(after); i < pages_.size(); ++i) {
    const Page& page = *pages_[i];
    out.insert(out.end(), std::ranges::upper_bound(page, after, {}, NumberOf), page.end());
  }
  return out;
}

ToldNumber OutboxList::LastBefore(ToldNumber end) const {
  const size_t i = PageOf(end);
  if (i < pages_.size() && pages_[i]->front()->number < end) {
    return (*std::prev(std::ranges::lower_bound(*pages_[i], end, {}, NumberOf)))->number;
  }
  return i == 0 ? ToldNumber() : pages_[i - 1]->back()->number;
}

std::vector<ToldNumber> OutboxList::ListMissingIn(const OutboxList& later) const {
  std::vector<ToldNumber> out;
  // Both lists are sorted, so walk through them side by side. These two indexes are the position in
  // `later`: a page, and an entry in this page.
  size_t at_page = 0, at = 0;
  const auto pass = [&] {
    if (++at == later.pages_[at_page]->size()) ++at_page, at = 0;
  };
  for (const auto& page : pages_) {
    if (at_page < later.pages_.size() && later.pages_[at_page] == page) {
      ++at_page;
      continue;
    }
    for (const SharedTold& told : *page) {
      const auto next = [&] { return (*later.pages_[at_page])[at]->number; };
      while (at_page < later.pages_.size() && next() < told->number) pass();
      if (at_page < later.pages_.size() && next() == told->number) {
        pass();
      } else {
        out.push_back(told->number);
      }
    }
  }
  return out;
}

void OutboxList::Append(SharedTold told) {
  if (pages_.empty() || pages_.back()->size() >= kPageEntriesMax) {
    pages_.push_back(std::make_shared<Page>());
  }
  ++size_;
  bytes_ += told->bytes();
  Own(pages_.size() - 1).push_back(std::move(told));
}

SharedTold OutboxList::Remove(ToldNumber number) {
  const size_t i = PageOf(number);
  if (i == pages_.size()) return nullptr;
  const auto at = std::ranges::lower_bound(*pages_[i], number, {}, NumberOf) - pages_[i]->begin();
  SharedTold told = pages_[i]->begin()[at];
  if (told->number != number) return nullptr;
  Page& page = Own(i);
  page.erase(page.begin() + at);
  --size_;
  bytes_ -= told->bytes();
  // Joins small pages. Otherwise calls that stay for long could end up with one page each.
  if (i > 0 && !page.empty() && pages_[i - 1]->size() + page.size() <= kPageEntriesMax / 2) {
    std::ranges::move(page, std::back_inserter(Own(i - 1)));
    page.clear();
  }
  if (page.empty()) pages_.erase(pages_.begin() + static_cast<ptrdiff_t>(i));
  return told;
}

// ---- Outbox

Outbox::Outbox(OutboxSnapshot list) : list_(std::const_pointer_cast<OutboxList>(list)) {
  for (const auto& told : List()) ++counts_[{told->target, told->number.turn}];
}

std::vector<SharedTold> Outbox::List(ToldNumber after) const {
  return ListOf(list_).ListAfter(after);
}

ToldNumber Outbox::last() const { return ListOf(list_).last(); }

ToldNumber Outbox::LastBefore(uint64_t turn) const { return ListOf(list_).LastBefore({turn, 0}); }

uint64_t Outbox::OldestTurnFor(const ActorId& target) const {
  constexpr uint64_t kNone = std::numeric_limits<uint64_t>::max();
  if (empty()) return kNone;
  const auto oldest = counts_.lower_bound({target, 0});
  return oldest != counts_.end() && oldest->first.first == target ? oldest->first.second : kNone;
}

bool Outbox::HasRoom(OutboxReserve reserve) const {
  return ListOf(list_).size() + reserve.entries <= kOutboxMax &&
         ListOf(list_).bytes() + reserve.bytes <= kOutboxBytesMax;
}

absl::Status Outbox::Add(Told told, OutboxReserve reserve) {
  const size_t bytes = ListOf(list_).bytes() + told.bytes();
  if (ListOf(list_).size() + reserve.entries >= kOutboxMax) {
    return absl::ResourceExhaustedError(absl::StrCat(
        kOutboxMax - reserve.entries, " told calls have no answer yet", Kept(reserve)));
  }
  if (bytes + reserve.bytes > kOutboxBytesMax) {
    return absl::ResourceExhaustedError(
        absl::StrCat("the told calls without an answer would take ", bytes, " bytes; at most ",
                     kOutboxBytesMax - reserve.bytes, " are allowed", Kept(reserve)));
  }
  ++counts_[{told.target, told.number.turn}];
  Own().Append(std::make_shared<const Told>(std::move(told)));
  return absl::OkStatus();
}

void Outbox::Remove(const std::vector<ToldNumber>& done) {
  for (const ToldNumber number : done) {
    const SharedTold told = Own().Remove(number);
    if (told == nullptr) continue;
    const auto count = counts_.find({told->target, number.turn});
    if (--count->second == 0) counts_.erase(count);
  }
}

void Outbox::RemoveSince(uint64_t turn, const std::function<bool(const Told&)>& keep) {
  std::vector<ToldNumber> numbers;
  for (const auto& told : List(LastBefore(turn))) {
    if (!keep || !keep(*told)) numbers.push_back(told->number);
  }
  Remove(numbers);
}

OutboxList& Outbox::Own() {
  if (list_ == nullptr) list_ = std::make_shared<OutboxList>();
  if (list_.use_count() > 1) list_ = std::make_shared<OutboxList>(*list_);
  return *list_;
}

OutboxChanges Difference(const OutboxSnapshot& before, const OutboxSnapshot& after) {
  const OutboxList& old = ListOf(before);
  const OutboxList& now = ListOf(after);
  return {now.ListAfter(old.last()), old.ListMissingIn(now)};
}

OutboxSnapshot Apply(const OutboxSnapshot& before, const OutboxChanges& changes) {
  auto list = std::make_shared<OutboxList>(ListOf(before));
  for (const ToldNumber number : changes.done) list->Remove(number);
  for (const SharedTold& told : changes.added) {
    if (told->number > list->last()) list->Append(told);
  }
  return list->size() == 0 ? nullptr : list;
}

}  // namespace troupe
