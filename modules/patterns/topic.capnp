# Topics: a message that is published to a topic goes to all who have subscribed to it. See
# docs/guide/topics.md and docs/protocol.md P6.19. Programs use topics through
# troupe/patterns/topic.h.

@0xc94e7f1ab2036d58;

using Cxx = import "/capnp/c++.capnp";
using Troupe = import "/troupe/actors/troupe.capnp";
$Cxx.namespace("troupe::schema");

interface Listener {
  # Subscribers whose interface extends Listener learn how many messages they have missed.

  missed @0 (topic :Text, count :UInt64, next :UInt64) -> ();
  # `missed` tells a subscriber that it has missed `count` messages, because the topic's log no
  # longer has them. The next message that comes has the number `next`.
}

struct TopicMessage {
  # A TopicMessage is a call that the topic makes to each subscriber.
  interface @0 :UInt64;
  method @1 :UInt16;
  params @2 :Data;  # A Cap'n Proto message in standard framing, followed by its RefTable
                    # (call.capnp).
  publisher @3 :List(Credential);
                    # Who has published the message. Only in TopicState. The message is delivered
                    # only to subscribers that the publisher may call.

  struct Credential {
    # An entry of a call's metadata that proves who has made the call (authorization.h).
    key @0 :Text;
    value @1 :Text;
  }
}

interface Topic $Troupe.startsEmpty {
  # Topic is the interface of the actors that implement topics, one actor for each topic. The key of
  # such an actor is the topic's name, "@", and 16 hexadecimal digits. The digits are the id of the
  # interface that the subscribers implement. Messages are numbered from 1.

  publish @0 (messages :List(TopicMessage)) -> (first :UInt64);
  # `publish` adds messages to the topic. `first` is the number of the first one.

  subscribe @1 (subscriber :Troupe.ActorRef, from :UInt64) -> (next :UInt64, refused :Text);
  # After `subscribe`, the subscriber gets each message from number `from` on. If `from` is 0, a new
  # subscriber gets all messages from now on, and an existing subscriber continues where it is.
  # `next` is the number of the first message that the subscriber gets. If the topic refuses the
  # subscriber, `refused` says why.

  unsubscribe @2 (subscriber :Troupe.ActorRef) -> (was :Bool);

  isSubscribed @3 (subscriber :Troupe.ActorRef) -> (is :Bool) $Troupe.readOnly;

  look @4 () -> (first :UInt64, next :UInt64, bytes :UInt64, subscribers :UInt32) $Troupe.readOnly;
  # `look` describes the topic's log: `first` is the number of the oldest message in the log, `next`
  # is the number that the next message will get, and `bytes` is the size of the log.

  read @5 (log :UInt64, from :UInt64)
      -> (log :UInt64, first :UInt64, messages :List(TopicMessage)) $Troupe.readOnly;
  # `read` returns messages from number `from` on, for readers that have not subscribed. `log` is
  # the id of the log to which `from` belongs. If the topic has another log now, `read` begins with
  # the oldest message. If `from` is 0, it returns no messages. `first` is the number of the first
  # message in the result, or of the next message if the result has none.

  confirm @6 (serial :UInt64, bytes :UInt64) -> () $Troupe.checkpointed;
  # `confirm` is the receipt for a call that the topic has told to the subscriber `serial`. `bytes`
  # was that subscriber's `toldBytes` after the call.
}

interface TopicReader {
  # A TopicReader is an observer in a client. It receives the messages of a topic for another
  # observer of that client.

  deliver @0 (log :UInt64, first :UInt64, messages :List(TopicMessage)) -> (next :UInt64);
  # `deliver` sends messages to the reader. `first` is the number of the first one, and `log` is the
  # id of the topic's log (TopicState.log). The reader skips messages that it already has. The
  # result `next` is the number of the next message that the reader needs. It needs no earlier
  # message again.
}

struct TopicState {
  log @0 :UInt64;   # Id of this log. If a topic loses its state, it starts a new log with message
                    # number 1.
  next @1 :UInt64;  # Number of the next message.
  messages @2 :List(TopicMessage);  # The last messages, up to number next - 1.
  subscribers @3 :List(Subscriber);
  nextSerial @4 :UInt64;
  young @5 :UInt64;  # The next reminder deletes the messages before this number.

  struct Subscriber {
    ref @0 :Troupe.ActorRef;
    serial @1 :UInt64;     # Number of the subscription. Later subscriptions have higher numbers.
    delivered @2 :UInt64;  # The subscriber has received or missed all messages up to this number.
    missed @3 :UInt64;     # How many missed messages are still to be reported to the subscriber.
    notice @4 :UInt64;     # How many missed messages are being reported to the subscriber now, by a
                           # call of Listener.missed. 0: no such call is under way.
    noticeNext @5 :UInt64; # Number of the first message after those that are being reported.
    by @6 :List(TopicMessage.Credential);  # The client that has subscribed this actor, if a client has.
    toldBytes @7 :UInt64;  # These four are the TopicWindow of an actor.
    confirmedBytes @8 :UInt64;
    askedMs @9 :Int64;
    probes @10 :UInt8;
  }
}
