// Writes the first inputs for each fuzz target's corpus: messages made by troupe's own encoders.
//
//   make_corpus tests/fuzz/corpus
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <string>

#include "capnp/rpc.capnp.h"
#include "counter.capnp.h"
#include "register_bytes.h"
#include "three_nodes.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/call_wire.h"
#include "troupe/actors/channels/channel_log.h"
#include "troupe/actors/channels/parcel.h"
#include "troupe/actors/gateway.capnp.h"
#include "troupe/actors/names/big_endian.h"
#include "troupe/actors/replication.capnp.h"
#include "troupe/actors/replication/replica_frame.h"
#include "troupe/actors/replication/shard_records.h"
#include "troupe/actors/replication/state_patch.h"
#include "troupe/actors/state/actor_books.h"
#include "troupe/membership/control.capnp.h"
#include "troupe/membership/gossip/gossip_codec.h"
#include "troupe/membership/map/apply.h"
#include "troupe/membership/map/cluster_codec.h"
#include "troupe/membership/register/register_codec.h"
#include "troupe/ops/load.codec.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/link.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/wire.capnp.h"
#include "troupe/state_map/tree/map_page.h"
#include "wire_text.h"

namespace troupe {
namespace {

using Text = std::string;

Text Of(const std::vector<std::byte>& bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}
Text Of(capnp::MessageBuilder& message) { return fuzz::TextOf(message); }
// Returns the length of `bytes` followed by `bytes`, in the format that fuzz::TakePiece() reads.
Text Piece(const Text& bytes) {
  return Text{static_cast<char>(bytes.size() & 0xff), static_cast<char>(bytes.size() >> 8)} + bytes;
}
class Corpus {
 public:
  explicit Corpus(std::filesystem::path root) : root_(std::move(root)) {}
  void Write(const Text& target, const Text& name, const Text& bytes) {
    std::filesystem::create_directories(root_ / target);
    std::ofstream(root_ / target / name, std::ios::binary) << bytes;
  }

 private:
  std::filesystem::path root_;
};

// ---- Gossip.

Member Someone(MemberState state) {
  Member member;
  member.id = {"b", {3, 4}, 9};
  member.state = state;
  member.incarnation = 2;
  member.rpc_address = member.gossip_address = "10.0.0.2:1";
  if (state != MemberState::kAlive) member.accuser = "c";
  return member;
}

void WriteDatagrams(Corpus& corpus) {
  GossipHeader header;
  header.sender = {"b", {3, 4}, 9};
  header.cluster = {5, 5};
  auto write = [&](const Text& name, GossipBody body, std::vector<Member> updates) {
    corpus.Write("datagram", name, Piece(Of(Encode(GossipDatagram{header, body, updates}))));
  };
  write("gossip", GossipOnly{}, {Someone(MemberState::kAlive), Someone(MemberState::kSuspect)});
  write("ping", Ping{1, "me", {1, 2}}, {});
  write("ack", PingAck{1, {1, 2}}, {Someone(MemberState::kDead)});
  write("ping_req", PingReq{1, "me", {1, 2}}, {Someone(MemberState::kLeft)});
  write("nack", Nack{1}, {});
  corpus.Write("datagram", "push_pull",
               Piece(Of(Encode(PushPull{header, {Someone(MemberState::kAlive)}}))));
}

// ---- Register.

void WriteRegister(Corpus& corpus) {
  const auto state = fuzz::ThreeNodes(2);
  const auto& a = state.nodes.at(0);
  const std::vector<std::pair<Text, Command>> commands = {
      {"join", Join{"d", {8, 8}, 0, false, {"10.0.0.4:1"}, "z", {"r"}, {9, 9}, {{77, "Word"}}}},
      {"join_another", Join{"d", {8, 8}, 0, false, {"10.0.0.4:1"}, "", {}, {}, {{78, "Page"}}}},
      {"mark_down", MarkDown{a.name, a.boot, a.readmissions, MarkDown::Grounds::kProofOfDeath}},
      {"readmit", Readmit{a.name, a.boot, a.readmissions}},
      {"alter_isr", AlterIsr{0, 1, 1, 1, {1, 2}}},
      {"add_learner", AddLearner{0, 1, 3}},
      {"move_primary", MovePrimary{0, 1, 1, 1, 2}},
      {"drain", Drain{a.name, a.boot}},
      {"leave", Leave{a.name, a.boot}},
      {"remove_node", RemoveNode{a.name, a.boot, a.readmissions}},
      {"recover", Recover{0, 1}},
      {"declare_lost", DeclareLost{0, 1, 1}},
      {"voters", SetPendingVoters{state.voters, {state.voters.at(0)}}},
      {"config", SetConfig{2, 1}},
  };
  const Text value = Piece(Of(Encode(state)));
  for (const auto& [name, command] : commands) {
    corpus.Write("register", "command_" + name, value + Piece(Of(Encode(command))));
  }
  if (auto next = Apply(state, commands[0].second); next.ok()) {
    corpus.Write("register", "difference", value + Piece(Of(Diff(state, next->state))));
  }
  const auto voter = state.voters.at(0);
  const auto ballot = Ballot{1, "a", {7, 1}};
  corpus.Write("register", "prepare",
               Piece(Of(Encode(AddressedRequest{voter, PrepareRequest{ballot, 0}}))));
  AcceptRequest accept{ballot, Ballot{2, "a", {7, 1}}, ValueOf(state), 0};
  corpus.Write("register", "accept", Piece(Of(Encode(AddressedRequest{voter, accept}))));
  corpus.Write(
      "register", "promised",
      Piece(Of(Encode(AddressedReply{voter, PromisedReply{ballot, ballot, ValueOf(state)}}))));
  corpus.Write("register", "file",
               Piece(Of(Encode(StoredAcceptor{
                   voter, AcceptorState{ballot, ballot, ValueOf(state), ValueOf(state)}}))));
}

// ---- Streams.

Text Hello() {
  Introduction introduction;
  introduction.node = "b";
  introduction.nonce = {2, 2};
  introduction.cluster = {5, 5};
  capnp::MallocMessageBuilder message;
  Encode(introduction, message.initRoot<wire::Hello>());
  return Of(message);
}

Text Call() {
  CallHeader header;
  header.id = ClientCall{{1, 2}, 3};
  header.actor = {0x1234, "key"};
  header.interface_id = 0x1234;
  return BytesOfCall(1, header, absl::Seconds(3));
}

void WriteCalls(Corpus& corpus) {
  CallHeader header{.actor = {0x1234, "key"},
                    .id = ClientCall{{1, 2}, 3},
                    .sending = {{1, 2}, 1, 3, 1, 2, 1, {4, 5}}};
  corpus.Write("call", "plain", BytesOfCall(1, header, absl::Seconds(3)));
  header.id = ClientCall{{6, 7}, kChosenId};
  header.metadata = {{kAuthorization, "token"}, {"user", "ann"}};
  corpus.Write("call", "key_and_token", BytesOfCall(1, header, absl::Seconds(3)));
  header.id = ActorCall{{0x5678, "caller"}, {8, 9}, true};
  header.chain = {{{0x5678, "outer"}, 1, true}, {{0x5678, "caller"}, 3}};
  corpus.Write("call", "of_actor", BytesOfCall(1, header, absl::Seconds(3)));
}

Text AnswerOf(AnswerHead::Outcome outcome, const Text& payload) {
  Text head;
  AppendFlat(AnswerHead{sizeof(AnswerHead) / 8, outcome, {}, 1}, head);
  return Text(1, '\0') + fuzz::FrameOf(wire::KIND_ANSWER, head, payload);
}

void WriteStreams(Corpus& corpus) {
  const Text preamble = fuzz::PreambleOf(LinkKind::kData);
  corpus.Write("hello", "hello", preamble + fuzz::FrameOf(wire::KIND_HELLO, Hello()));
  corpus.Write("hello", "welcome", fuzz::FrameOf(wire::KIND_WELCOME, Hello()));
  corpus.Write("hello", "other", "GET / HTTP/1.1\r\n\r\n");
  capnp::MallocMessageBuilder refusal;
  refusal.initRoot<wire::Refusal>().setDetail("no");
  corpus.Write("hello", "refusal", fuzz::FrameOf(wire::KIND_REFUSAL, Of(refusal)));
  corpus.Write("frame", "hello", Text(1, '\7') + fuzz::FrameOf(wire::KIND_HELLO, Hello()));
  corpus.Write("frame", "call", Text(1, '\0') + fuzz::FrameOf(wire::KIND_CALL, Call(), Hello()));
  capnp::MallocMessageBuilder answer;
  answer.initRoot<wire::AnswerError>().initFailure().setText("no");
  corpus.Write("frame", "answer", AnswerOf(AnswerHead::kError, Of(answer)));
  corpus.Write("frame", "results", AnswerOf(AnswerHead::kResults, Hello()));
}

// Writes two sequences of load-balancing messages for load_fuzz.cc. The first makes its busy
// worker hand a shard over to another node. In the second, other nodes offer shards to the worker.
void WriteLoads(Corpus& corpus) {
  using enum LoadMessage::Kind;
  const auto map = fuzz::ThreeNodes(fuzz::kLoadShards);
  auto frame = [&](LoadMessage::Kind kind, uint16_t load, ShardId shard) {
    capnp::MallocMessageBuilder message;
    Write(LoadMessage{kind, load, shard, map.shards[shard].epoch, 100},
          message.initRoot<wire::LoadFrame>());
    return Of(message);
  };
  corpus.Write("load", "move",
               frame(kReport, 0, 0) + frame(kReport, 300, 0) + frame(kAcceptForLoad, 0, 0) +
                   frame(kAcceptForCount, 0, 0));
  Text offers;
  for (ShardId shard = 0; shard < fuzz::kLoadShards; ++shard) {
    offers += frame(kOfferForLoad, 2000, shard) + frame(kOfferForCount, 2000, shard);
  }
  corpus.Write("load", "offers", offers + frame(kQuestion, 900, 0));
}

// ---- Replication.

Updates UpdatesOf(const ActorUpdate& update) {
  Text bytes;
  update.AppendTo(bytes);
  return Updates(std::move(bytes));
}

Updates Update(ActorUpdate::Kind kind, Version version = {2, 2}) {
  auto begun = std::make_shared<BegunTurn>(BegunTurn{.kind = BegunTurn::Kind::kPart, .table = 2});
  ActorBooks books{{.agenda = {SetOf(2)}}, begun};
  return UpdatesOf({.actor = ActorId{0x1234, "key"},
                    .kind = kind,
                    .version = version,
                    .base = {2, 1},
                    .state = "state of eight bytes....",
                    .books = std::move(books).Encode(absl::FromUnixSeconds(1000))});
}

// Returns the frame for the replica `target` that `fill` makes by calling Flush().
Text ReplicaFrameOf(ReplicaId target, std::function<void(FrameWriter&)> fill) {
  Text out;
  FrameWriter writer([&](FrameHead& head, std::string_view body) {
    head.target = target;
    out = ReplicaFrame::Join(head, body);
  });
  fill(writer);
  return out;
}
Text ReplicaFrameOf(const ReplicaMessage& message) {
  return ReplicaFrameOf(message.target, [&](FrameWriter& writer) {
    writer.Add(message);
    writer.Flush();
  });
}
Text ReplicaFrameOf(ReplicaId target, const BatchHead& head, const Updates& updates) {
  return ReplicaFrameOf(target, [&](FrameWriter& writer) {
    writer.Add(head, updates.bytes());
    writer.Flush({.number = 1});
  });
}

void WriteSnapshots(Corpus& corpus) {
  auto write_frame = [&](const Text& name, const Text& frame) {
    corpus.Write("snapshot", name, Piece(frame));
    corpus.Write("frame", "replica_" + name,
                 Text(1, '\0') + fuzz::FrameOf(wire::KIND_REPLICA, frame));
  };
  auto write = [&](const Text& name, ReplicaBody body) {
    write_frame(
        name, ReplicaFrameOf(
                  {.lineage = 1, .epoch = 1, .primary = 1, .target = 2, .body = std::move(body)}));
  };
  auto write_batch = [&](const Text& name, uint64_t seq, ActorUpdate::Kind kind) {
    write_frame(name, ReplicaFrameOf(2, {.lineage = 1, .epoch = 1, .seq = seq}, Update(kind)));
  };
  write_frame("answer", ReplicaFrameOf(2, [](FrameWriter& writer) {
                writer.Flush({.taken = 1, .written = 1}, std::vector<uint32_t>{0, 3});
              }));
  write("heartbeat", Heartbeat{});
  write_batch("batch", 2, ActorUpdate::Kind::kImage);
  write_batch("delta", 3, ActorUpdate::Kind::kDelta);
  write_batch("tombstone", 1, ActorUpdate::Kind::kTombstone);
  write("report_request", ReportRequest{ReportRequest::Scope::kAll, 1});
  write("snapshot", Snapshot{1, 2, 0, true, Update(ActorUpdate::Kind::kImage)});
  write("ack", Ack{SyncState::kSynced, 1, 0, 0, 5, 1});
  write("reject", Reject{2});
  write("report", Report{1, 0, true, {1, 1}, {1, 2}, {{{0x1234, "key"}, {1, 1}}}});
}

// Writes the messages that bring a follower in sync, followed by a batch with a patch.
void WritePatches(Corpus& corpus) {
  const ShardEntry shard = fuzz::ThreeNodes(1).shards[0];
  const ReplicaId target = shard.primary % 3 + 1;
  const ReplicaMessage request{.lineage = shard.lineage,
                               .epoch = shard.epoch,
                               .primary = shard.primary,
                               .target = target,
                               .body = ReportRequest{ReportRequest::Scope::kAboveMark, 1}};
  auto batch = [&](uint64_t seq, const Updates& updates) {
    const BatchHead head{.lineage = shard.lineage, .epoch = shard.epoch, .seq = seq, .request = 1};
    return Piece(ReplicaFrameOf(target, head, updates));
  };
  const Text before = Text(512, 'a') + Text(512, 'b');
  auto write = [&](const Text& name, const Text& after) {
    const ActorId actor{0x1234, "key"};
    const Updates image = UpdatesOf({.actor = actor, .version = {shard.epoch, 1}, .state = before});
    const Updates delta = UpdatesOf({actor,
                                     ActorUpdate::Kind::kDelta,
                                     {shard.epoch, 2},
                                     {shard.epoch, 1},
                                     ActorUpdate::StateForm::kPatch,
                                     MakePatch(before, after).value()});
    corpus.Write("snapshot", name,
                 Piece(ReplicaFrameOf(request)) + batch(1, image) + batch(2, delta));
  };
  write("patch_in_place", Text(before).replace(0, 1, "x").replace(700, 1, "y"));
  write("patch_grows", Text(before).insert(512, "inserted"));
}

// ---- Pages of a StateMap, in the format of pages_fuzz.cc.

void WritePages(Corpus& corpus) {
  auto page = [](int level, const std::vector<MapPage::Entry>& entries) {
    return Piece(MapPage::Encode(level, entries));
  };
  auto leaf = [&](const char* first, const char* last) {
    return page(0, {{first, "1"}, {last, "2"}});
  };
  auto inner = [&](int level, uint64_t left, const char* key, uint64_t right) {
    return page(level, {{"", ToBigEndian(left)}, {key, ToBigEndian(right)}});
  };
  auto head = [&](uint64_t next_page, uint64_t size) {
    return page(0,
                {{"", ToBigEndian(next_page)}, {"m", ToBigEndian(1) + ToBigEndian(size) + "ss"}});
  };
  const Text reads = Piece(Text("\0a\4A\5z", 6));
  const Text erases = Piece("\3a\4A\3h\7.\3c\3d\5z\3b\10.\6.");
  const Text splits = Piece("\2a\2b\2x\2y\1c\7.\4A\3x\3a\5z");
  const Text tree = head(8, 8) + inner(2, 2, "e", 3) + inner(1, 4, "c", 5) + inner(1, 6, "g", 7) +
                    leaf("a", "b") + leaf("c", "d") + leaf("e", "f") + leaf("g", "h");
  corpus.Write("pages", "no_pages", splits);
  corpus.Write("pages", "one_leaf", splits + head(2, 2) + leaf("a", "b"));
  corpus.Write("pages", "reads", reads + tree);
  corpus.Write("pages", "erases", erases + tree);
  corpus.Write("pages", "splits", splits + tree);
}

// ---- Records on disk, as ShardRecords writes them.

void WriteDisk(Corpus& corpus) {
  const ShardRecords shard_records(0);
  DiskWrite write;
  write.lineage = 1;
  write.position = write.mark = {2, 1};
  write.images = Update(ActorUpdate::Kind::kImage, {2, 1});
  std::vector<RecordChange> changes;
  shard_records.WriteCheckpoint(1, write, changes);
  Text records, log;
  for (const RecordChange& change : changes)
    records += Piece(std::get<PutRecord>(change).key) + Piece(std::get<PutRecord>(change).value);
  write.updates = Update(ActorUpdate::Kind::kDelta);
  shard_records.WriteEntry(2, write, log);
  corpus.Write("disk", "image", Piece("") + records);
  corpus.Write("disk", "delta", Piece(log) + records);
  corpus.Write("disk", "no_meta", Piece(log));
}

// ---- Whole nodes.

// Returns a frame as node_fuzz.cc reads it: one byte for the kind, then the header and the payload,
// each preceded by its length.
Text Short(uint16_t kind, const Text& header, const Text& payload = "") {
  return Text(1, static_cast<char>(kind)) + Piece(header) + Piece(payload);
}

Text CallOf(uint64_t number, uint64_t type, uint16_t method, capnp::MessageBuilder& params) {
  CallHeader header;
  header.id = ClientCall{{1, 2}, number};
  header.sending = {{1, 2}, number, number, 1, number - 1, 1, {1}};
  header.actor = {type, "key"};
  header.interface_id = type;
  header.method_id = method;
  return Short(wire::KIND_CALL, BytesOfCall(number, header, absl::Seconds(3)), Of(params));
}

// Returns the messages of a client that uses standard Cap'n Proto RPC. The client asks the node for
// an actor and calls this actor, without waiting for answers.
Text StandardClient() {
  capnp::MallocMessageBuilder bootstrap, ask, add;
  bootstrap.initRoot<capnp::rpc::Message>().initBootstrap().setQuestionId(0);
  auto asked = ask.initRoot<capnp::rpc::Message>().initCall();
  asked.setQuestionId(1);
  asked.initTarget().initPromisedAnswer().setQuestionId(0);
  asked.setInterfaceId(capnp::typeId<gateway::Node>());
  auto actor = asked.initParams().getContent().initAs<gateway::Node::ActorParams>();
  actor.setType(capnp::typeId<Counter>());
  actor.setKey(kj::StringPtr("key").asBytes());
  auto call = add.initRoot<capnp::rpc::Message>().initCall();
  call.setQuestionId(2);
  auto target = call.initTarget().initPromisedAnswer();
  target.setQuestionId(1);
  target.initTransform(1)[0].setGetPointerField(0);
  call.setInterfaceId(capnp::typeId<Counter>());
  call.initParams().getContent().initAs<Counter::AddParams>().setBy(5);
  return Of(bootstrap) + Of(ask) + Of(add);
}

// The frames by which a dialer calls the first `methods` methods of `Interface`, without
// parameters.
template <typename Interface>
Text RpcCalls(uint16_t methods) {
  capnp::MallocMessageBuilder bootstrap;
  bootstrap.initRoot<capnp::rpc::Message>().initBootstrap();
  Text frames = Short(wire::KIND_RPC, Of(bootstrap));
  for (uint16_t method = 0; method < methods; ++method) {
    capnp::MallocMessageBuilder message, finish;
    auto call = message.initRoot<capnp::rpc::Message>().initCall();
    call.setQuestionId(method + 1);
    call.initTarget().initPromisedAnswer();
    call.setInterfaceId(capnp::typeId<Interface>());
    call.setMethodId(method);
    call.initParams().getContent().initAsAnyStruct(3, 4);  // Room for the fuzzer.
    finish.initRoot<capnp::rpc::Message>().initFinish().setQuestionId(method + 1);
    frames += Short(wire::KIND_RPC, Of(message)) + Short(wire::KIND_RPC, Of(finish));
  }
  return frames;
}

void WriteLetters(Corpus& corpus) {
  const uint64_t type = capnp::typeId<Counter>();
  Letter letter({{type, "from"}, {type, "key"}, type, 0, EmptyResults().words(), {{"a", "b"}}});
  letter.Stamp({.sender = 7, .number = {1, 1}, .from = 0, .to = 1});

  ChannelLog log(0, 7);
  log.Add(letter);
  log.Add(letter);
  log.SetTaken(8, {1, 2});
  log.Write([&](const ActorId&, ActorChange&& segment) {
    corpus.Write("channel_log", "letters",
                 Piece(Text(segment.appended)) + Piece(Text(segment.appended)));
  });

  const Parcel parcel{.body_bytes = static_cast<uint32_t>(letter.bytes().size()),
                      .to = 1,
                      .from_lineage = 1,
                      .to_lineage = 1,
                      .sender = 7,
                      .from_epoch = 1,
                      .to_epoch = 1};
  Text parcels;
  AppendFlat(parcel.Reply(Parcel::Kind::kConfirmation), parcels);
  AppendFlat(parcel, parcels);
  parcels += letter.bytes();
  capnp::MallocMessageBuilder frame;
  frame.initRoot<wire::ParcelsFrame>();
  corpus.Write("node", "parcels", "\4" + Short(wire::KIND_PARCELS, Of(frame), parcels));
}

void WriteNodes(Corpus& corpus) {
  const Text other(1, '\0'), client(1, '\1'), operators(1, '\2'), node(1, '\3'), data(1, '\4');
  auto post = [](const Text& path, const Text& body) {
    return "POST /actors/" + path + " HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n" +
           "Idempotency-Key: a\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" +
           body;
  };
  auto get = [](const Text& path) { return "GET " + path + " HTTP/1.1\r\nHost: x\r\n\r\n"; };
  corpus.Write("node", "http_post",
               other + post("Counter/key/add", R"({"by":"5"})") +
                   post("Kiosk/main/other", R"({"key":"side"})") +
                   post("Purse/a%2Fb/deposit", R"({"amount":-1e2})"));
  corpus.Write(
      "node", "http_get",
      other + get("/openapi.json") + get("/schemas/Purse") + get("/actors/Counter/k/get?x=1"));
  corpus.Write("node", "standard_client", other + StandardClient());

  capnp::MallocMessageBuilder add, big;
  add.initRoot<Counter::AddParams>().setBy(5);
  big.initRoot<Counter::BigParams>().setBytes(1000);
  const Text calls =
      CallOf(1, capnp::typeId<Counter>(), 0, add) + CallOf(2, capnp::typeId<Counter>(), 6, big);
  corpus.Write("node", "client_calls", client + calls);
  corpus.Write("node", "node_calls", data + calls);
  capnp::MallocMessageBuilder pull;
  pull.initRoot<wire::MapPull>();
  corpus.Write("node", "client_status",
               client + Short(wire::KIND_MAP_PULL, Of(pull)) + RpcCalls<wire::Reporter>(1));

  capnp::MallocMessageBuilder evidence;
  auto lost = evidence.initRoot<wire::control::EvidenceReport>();
  lost.setSubject("a");
  lost.setBoot(1);
  const Text notice = Short(wire::control::KIND_EVIDENCE, Of(evidence));
  corpus.Write("node", "operator", operators + RpcCalls<wire::control::Operator>(3) + notice);
  corpus.Write("node", "node", node + RpcCalls<wire::control::Peer>(7) + notice);
}

}  // namespace
}  // namespace troupe

int main(int argc, char** argv) {
  if (argc != 2) {
    std::fprintf(stderr, "usage: make_corpus FOLDER\n");
    return 2;
  }
  troupe::Corpus corpus(argv[1]);
  troupe::WriteDatagrams(corpus);
  troupe::WriteRegister(corpus);
  troupe::WriteStreams(corpus);
  troupe::WriteCalls(corpus);
  troupe::WriteLoads(corpus);
  troupe::WriteSnapshots(corpus);
  troupe::WritePatches(corpus);
  troupe::WritePages(corpus);
  troupe::WriteDisk(corpus);
  troupe::WriteLetters(corpus);
  troupe::WriteNodes(corpus);
}
