// KafkaSource reads one partition of a Kafka topic, and KafkaSink writes to a topic.
//
// Both have only met the mock broker of librdkafka. An Error of the kind kDisconnected is
// temporary.
#pragma once

#include <librdkafka/rdkafkacpp.h>

#include <algorithm>
#include <iostream>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "patterns/inlet.h"
#include "troupe/actors/client.h"

using KafkaSettings = std::map<std::string, std::string>;  // As librdkafka names them.

// The guarantees rest on the settings in `needed`, so `settings` must not have others for these.
inline std::unique_ptr<RdKafka::Conf> Configure(KafkaSettings settings,
                                                const KafkaSettings& needed) {
  for (const auto& [name, value] : needed) {
    if (settings.emplace(name, value).first->second != value)
      throw troupe::Error("the bridge needs another value of " + name + ": leave it out");
  }
  std::unique_ptr<RdKafka::Conf> conf(RdKafka::Conf::create(RdKafka::Conf::CONF_GLOBAL));
  std::string error;
  for (const auto& [name, value] : settings)
    if (conf->set(name, value, error) != RdKafka::Conf::CONF_OK) throw troupe::Error(error);
  return conf;
}

class KafkaSource final : public Source {
 public:
  KafkaSource(troupe::Client& client, KafkaSettings settings, std::string topic, int partition)
      : client_(client), topic_(std::move(topic)), partition_(partition) {
    settings.emplace("group.id", "troupe");  // librdkafka demands one, but nothing is committed.
    const auto conf = Configure(std::move(settings), {{"auto.offset.reset", "error"},
                                                      {"enable.auto.commit", "false"},
                                                      {"enable.partition.eof", "true"},
                                                      {"isolation.level", "read_committed"}});
    std::string error;
    consumer_.reset(RdKafka::KafkaConsumer::create(conf.get(), error));
    if (!consumer_) throw troupe::Error(error);
  }
  ~KafkaSource() override { consumer_->close(); }

  troupe::Task<Offsets> Kept() override {
    return client_.Offload([this] {
      int64_t first = 0, end = 0;
      Check(consumer_->query_watermark_offsets(topic_, partition_, &first, &end, 10'000));
      return Offsets{static_cast<uint64_t>(first), static_cast<uint64_t>(end)};
    });
  }

  void Seek(uint64_t offset) override {
    const std::unique_ptr<RdKafka::TopicPartition> start(
        RdKafka::TopicPartition::create(topic_, partition_, static_cast<int64_t>(offset)));
    Check(consumer_->assign({start.get()}));
    next_ = offset;
  }

  troupe::Task<Batch::Value> Read() override {
    return client_.Offload([this] { return Poll(); });
  }

 private:
  // These limits keep the inlet's turn short, and the call far below its limit of 8 MiB.
  static constexpr size_t kBatchRecords = 2000, kBatchBytes = 1 << 20;

  Batch::Value Poll() {
    Batch::Value batch{.from = next_};
    for (size_t bytes = 0; batch.records.size() < kBatchRecords && bytes < kBatchBytes;) {
      const std::unique_ptr<RdKafka::Message> message(
          consumer_->consume(batch.records.empty() ? 1000 : 0));
      if (message->err() == RdKafka::ERR__TIMED_OUT) break;
      const auto offset = static_cast<uint64_t>(message->offset());
      // The partition may end in offsets without records, such as the marker of a transaction.
      if (message->err() == RdKafka::ERR__PARTITION_EOF) {
        next_ = std::max(next_, offset);
        break;
      }
      Check(message->err());
      const size_t size = std::min(message->len(), kRecordBytesMax + 1);
      const auto* value = static_cast<const char*>(message->payload());
      batch.records.push_back({{offset, message->timestamp().timestamp}, {value, value + size}});
      bytes += size;
      next_ = offset + 1;
    }
    batch.until = next_;
    return batch;
  }

  void Check(RdKafka::ErrorCode code) const {
    if (code == RdKafka::ERR_NO_ERROR) return;
    throw troupe::Error(troupe::ErrorKind::kDisconnected,
                        "cannot read partition " + std::to_string(partition_) + " of " + topic_ +
                            ": " + RdKafka::err2str(code));
  }

  troupe::Client& client_;
  const std::string topic_;
  const int partition_;
  std::unique_ptr<RdKafka::KafkaConsumer> consumer_;
  uint64_t next_ = 0;
};

class KafkaSink final : private RdKafka::DeliveryReportCb {
 public:
  KafkaSink(KafkaSettings settings, std::string topic) : topic_(std::move(topic)) {
    // With these, librdkafka retries without end, and keeps the order of each partition.
    const auto conf = Configure(std::move(settings),
                                {{"enable.idempotence", "true"}, {"message.timeout.ms", "0"}});
    std::string error;
    conf->set("dr_cb", static_cast<RdKafka::DeliveryReportCb*>(this), error);
    producer_.reset(RdKafka::Producer::create(conf.get(), error));
    if (!producer_) throw troupe::Error(error);
  }

  // Blocks until all in-sync replicas of Kafka have all events.
  void Write(const std::vector<Event::Value>& events) {
    for (const Event::Value& event : events) {
      RdKafka::Headers* const headers = RdKafka::Headers::create();
      headers->add("id", event.place.id);
      const RdKafka::ErrorCode code =
          producer_->produce(topic_, RdKafka::Topic::PARTITION_UA, RdKafka::Producer::RK_MSG_COPY,
                             const_cast<char*>(event.value.data()), event.value.size(),
                             event.key.data(), event.key.size(), 0, headers, nullptr);
      if (code != RdKafka::ERR_NO_ERROR) delete headers;  // Otherwise the producer owns them.
      Check(code);
    }
    while (producer_->flush(10'000) == RdKafka::ERR__TIMED_OUT)
      std::cerr << "troupe-kafka: " << producer_->outq_len() << " events wait for Kafka\n";
    Check(first_error_);
  }

 private:
  void dr_cb(RdKafka::Message& message) override {
    if (first_error_ == RdKafka::ERR_NO_ERROR) first_error_ = message.err();
  }

  void Check(RdKafka::ErrorCode code) const {
    if (code == RdKafka::ERR_NO_ERROR) return;
    throw troupe::Error("cannot write to " + topic_ + ": " + RdKafka::err2str(code) +
                        ". The events stay in the outlet");
  }

  const std::string topic_;
  RdKafka::ErrorCode first_error_ = RdKafka::ERR_NO_ERROR;
  std::unique_ptr<RdKafka::Producer> producer_;
};
