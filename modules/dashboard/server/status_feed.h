// StatusFeed: gives web pages the status of the cluster, as JSON and as server-sent events.
//
// Asks the nodes for their status only while somebody reads. For one event loop only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "kj/async.h"
#include "troupe/http/server/node_pages.h"
#include "troupe/ops/status/cluster_log.h"
#include "troupe/ops/status/cluster_watch.h"
#include "troupe/runtime/host.h"

namespace troupe {

class StatusFeed {
 public:
  // How many readers one worker serves at the same time. Each gets a few kilobytes twice per
  // second.
  static constexpr size_t kReadersMax = 64;
  static constexpr size_t kReadersOfAddressMax = 48;

  // The arguments must outlive this object.
  StatusFeed(Host& host, NodePages& pages, ClusterLog& log)
      : host_(host), pages_(pages), log_(log) {}
  KJ_DISALLOW_COPY(StatusFeed);

  // A reader of the status, such as a web page. Counts as one reader of the feed as long as the
  // object exists. The feed outlives it.
  class Reader {
   public:
    // `address` is the reader's address.
    Reader(StatusFeed& feed, std::string address) : feed_(feed), address_(std::move(address)) {
      ++feed.readers_;
      ++feed.readers_of_[address_];
    }
    ~Reader() {
      if (--feed_.readers_of_[address_] == 0) feed_.readers_of_.erase(address_);
      if (--feed_.readers_ == 0) feed_.watch_ = nullptr;
    }
    KJ_DISALLOW_COPY(Reader);

    // Resolves when there is a newer report than this reader has seen.
    kj::Promise<void> Next();
    // These functions return the newest report. Call them only after Next() has resolved.
    std::string Status() const;  // One JSON object.
    // Returns the report as server-sent events. The shards are left out if they are the same as in
    // the last events.
    std::string Events();

   private:
    StatusFeed& feed_;
    const std::string address_;
    uint64_t seen_ = 0;
    uint64_t map_version_ = 0;
  };

  // Returns the reason why no further reader from this address is allowed now, or an empty string.
  std::string WhyNot(const std::string& address) const;

 private:
  Host& host_;
  NodePages& pages_;
  ClusterLog& log_;
  size_t readers_ = 0;
  std::map<std::string, size_t> readers_of_;  // How many readers each address has.
  std::unique_ptr<ClusterWatch> watch_;       // Null while nobody reads.
};

}  // namespace troupe
