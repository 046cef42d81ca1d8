// BlobServer: answers the requests that other nodes and clients send to this node
// (blob_protocol.h).
//
// For the compute thread.
#pragma once

#include "troupe/actors/authorizer.h"
#include "troupe/compute/blobs/blob_access.h"
#include "troupe/compute/blobs/blob_fetcher.h"
#include "troupe/compute/blobs/blob_intake.h"

namespace troupe {

class BlobServer {
 public:
  // `access` must be that of a node. `access` and `fetcher` must outlive this object. If
  // `authorizer` is null, all clients may do everything. For `memory_bytes`, see BlobIntake.
  BlobServer(BlobAccess& access, BlobFetcher& fetcher, const Authorizer* authorizer,
             uint64_t memory_bytes = 0);
  ~BlobServer() noexcept {}

  void Accept(BulkArrival arrival);

 private:
  using Seat = BlobIntake::Seat;

  Task<void> Serve(BulkArrival& arrival);
  Task<void> AnswerAll(Seat& seat, BlobWire& wire, BulkArrival& arrival);
  Task<void> Answer(Seat& seat, BlobWire& wire, const BlobRequest& request);
  BlobVerdict Permit(const BlobWire& wire, const char* method) const;  // kYes or kForbidden.
  BlobVerdict PermitOperator(const BlobWire& wire) const;
  Task<void> Watch(BlobWire& wire);
  Task<void> Put(Seat& seat, BlobWire& wire, const BlobRequest& request);
  Task<void> Get(BlobWire& wire, const BlobRequest& request);
  Task<void> Check(BlobWire& wire, const BlobRequest& request);
  Task<BlobStore::Reading> ReadPiece(const BlobRequest& request, uint64_t at);
  Task<void> Erase(BlobWire& wire, Id128 id);
  Task<void> Consider(BlobWire& wire, uint64_t count);
  BlobVerdict Hold(const BlobRequest& request);
  Task<void> List(BlobWire& wire, const BlobRequest& request);
  Task<void> Reply(BlobWire& wire, BlobVerdict verdict, BlobWire::Bytes first = {},
                   BlobWire::Bytes second = {});

  BlobAccess& access_;
  BlobFetcher& fetcher_;
  const Authorizer* const authorizer_;
  BlobIntake intake_;
  Tasks tasks_;
};

}  // namespace troupe
