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
  # longer has them. The next message that comes has the number `next`. `count` is 0 if it is not
  # known, because the topic was lost or, for a client's observer, erased. Nobody can publish this
  # message.
}

struct TopicMessage {
  # A TopicMessage is a call that the topic makes to each subscriber.
  interface @0 :UInt64;
  method @1 :UInt16;
  params @2 :Data $Troupe.secret $Troupe.encodedCall;
  # A Cap'n Proto message in standard framing, followed by its RefTable (call.capnp). Traces cannot
  # see which of its fields are secret, so they show none of it.
  user @3 :Text;    # The user of the public port who has published. Only the topic sets it.
  owner @4 :UInt64; # A hash of the user or address whose call at a public port has caused the
                    # message, also through actors, or 0. The port charges the deliveries to it.
}

interface Topic {
  # Topic is the interface of the actors that implement topics, one actor for each topic. The key of
  # such an actor is the topic's name, "@", and 16 hexadecimal digits. The digits are the id of the
  # interface that the subscribers implement. Messages are numbered from 1.

  publish @0 (messages :List(TopicMessage)) -> (first :UInt64);
  # `publish` adds messages to the topic. `first` is the number of the first one. Fails with
  # OVERLOADED while a subscribed actor is too far behind.

  subscribe @1 (subscriber :Troupe.ActorRef, from :UInt64) -> (next :UInt64);
  # After `subscribe`, the subscriber gets each message from number `from` on. If `from` is 0, a new
  # subscriber gets all messages from now on, and an existing subscriber continues where it is.
  # `next` is the number of the first message that the subscriber gets.

  unsubscribe @2 (subscriber :Troupe.ActorRef) -> (was :Bool);

  look @3 () -> (first :UInt64, next :UInt64, bytes :UInt64, subscribers :UInt32) $Troupe.readOnly;
  # `look` describes the topic's log: `first` is the number of the oldest message in the log, `next`
  # is the number that the next message will get, and `bytes` is the size of the log.

  read @4 (log :UInt64, from :UInt64)
      -> (log :UInt64, first :UInt64, messages :List(TopicMessage), oldest :UInt64, next :UInt64,
          parent :UInt64, fork :UInt64)
      $Troupe.readOnly;
  # `read` returns messages from number `from` on, for readers that have not subscribed. `log` is
  # the id of the log to which `from` belongs, or 0. If the topic has another log now, `read` begins
  # with the oldest message. If `from` is 0, it returns no messages. `first` is the number of the
  # first message in the result. The log has those from `oldest` to before `next`. After a
  # restore, it shares those before `fork` with the log `parent`.
}

struct TopicWait {
  # The parameters of the framework's method 40 (actors/calls/wait_method.h). It is Topic.read, with
  # the same results and rights, but waits while the reader is at the end of the log: at most 55 s,
  # and until 10 s before its deadline.
  log @0 :UInt64;
  from @1 :UInt64;
  reader @2 :UInt64;  # Drawn at random.
  cancel @3 :Bool;    # Only ends the wait of `reader`, and has no results.
}

struct TopicCredential {
  # An entry of a call's metadata that proves who has made the call (credentials.h).
  key @0 :Text;
  value @1 :Text;
}

struct TopicRow {
  # A message as the topic stores it.
  message @0 :TopicMessage;
  publisher @1 :List(TopicCredential);  # Only subscribers that it may call get the message.
}

struct TopicSubscriberRow {
  # Who a subscriber is. How far it has got is in another row (topics/topic_subscribers.h).
  ref @0 :Troupe.ActorRef;
  by @1 :List(TopicCredential);  # Of the client that has subscribed it.
}

struct TopicState {
  # Empty, because messages and subscribers are rows. A type with a state can be listed, and does not
  # start again by itself after a loss.
}

# The parameters and results of the methods in topics/topic_methods.h.

struct TopicReceipt {
  # Says that a call which the topic has told to a subscriber has ended.
  slot @0 :UInt32;
  serial @1 :UInt64;
  bytes @2 :UInt64;  # The `told_bytes` of the subscriber's window after the call.
  decidesTrial @3 :Bool;
}

struct TopicSurvivors {
  # The subscribers that an erased or lost topic passes on to its next life.
  subscribers @0 :List(Survivor);

  struct Survivor {
    who @0 :TopicSubscriberRow;
    owner @1 :UInt64;
    mayHold @2 :Bool;
    onTrial @3 :Bool;
    missed @4 :UInt64;  # The messages that it has not got, and has not been told of.
                        # After a loss, it is TopicSubscriber::kGapOfLoss.
  }
}

struct TopicSubscriberList {
  subscribers @0 :List(Entry);

  struct Entry {
    ref @0 :Troupe.ActorRef;
    behind @1 :UInt64;  # How many published messages have not been sent to it yet.
    missed @2 :UInt64;  # How many it has missed since it subscribed.
  }
}
