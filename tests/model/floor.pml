// A shard may forget the number of an idle channel, and still takes no letter twice
// (docs/channels.md C6). There is one letter. Nodes learn maps late, deposed primaries go on
// sending, and any frame may arrive at any later time. The receiver's batches are safe at once here.
//
// Rules: floor_before_safe floor_of_newer_map floor_not_kept any_senders_epoch any_receivers_epoch

#define MAPS 5
#define NONE 255

// Each map begins a new epoch of one of the two shards.
byte newest;
byte senders_epoch[MAPS], receivers_epoch[MAPS];

byte senders_map;
bool in_outbox = true, in_replicas = true;
byte deposed;  // The set of epochs whose primaries still have the letter.

byte receivers_map;
bool taken;      // Replicated.
bool has_floor;  // Only in the worker's memory.
byte effects;

// One sending of the letter is under way, and the first floor, which names the oldest map.
byte letter_from = NONE, letter_to, floors_map = NONE;

inline NewMap(of_sender) {
  newest++;
  senders_epoch[newest] = senders_epoch[newest - 1] + of_sender;
  receivers_epoch[newest] = receivers_epoch[newest - 1] + 1 - of_sender
}

#define DEPOSED_SENDS(epoch) \
  :: d_step { deposed & (1 << epoch) -> letter_from = epoch; letter_to = receivers_epoch[newest] }

active proctype World() {
  do
  :: d_step { newest + 1 < MAPS -> NewMap(0) }
  :: d_step { newest + 1 < MAPS -> NewMap(1) }
  // Until a successor learns of its epoch, it takes the batches of the old primary.
  :: d_step { senders_map < newest -> senders_map++;
              if
              :: senders_epoch[senders_map] > senders_epoch[senders_map - 1] ->
                 deposed = deposed | (in_outbox << senders_epoch[senders_map - 1]);
                 in_outbox = in_replicas
              :: else
              fi }
  :: d_step { receivers_map < newest -> receivers_map++;
              has_floor = has_floor &&
                          receivers_epoch[receivers_map] == receivers_epoch[receivers_map - 1] }

  :: d_step { in_outbox -> letter_from = senders_epoch[senders_map];
              letter_to = receivers_epoch[senders_map] }
  DEPOSED_SENDS(0) DEPOSED_SENDS(1) DEPOSED_SENDS(2) DEPOSED_SENDS(3)
  :: d_step { letter_from != NONE && !taken && (!has_floor || floor_not_kept) &&
              (letter_from >= senders_epoch[receivers_map] || any_senders_epoch) &&
              (letter_to == receivers_epoch[receivers_map] || any_receivers_epoch) ->
              taken = true; effects++; assert(effects == 1) }

  :: d_step { effects > 0 -> in_outbox = false }
  :: d_step { !in_outbox -> in_replicas = false }
  :: d_step { floors_map == NONE && !in_outbox && (!in_replicas || floor_before_safe) ->
              floors_map = senders_map }
  :: d_step { floors_map != NONE && (floors_map <= receivers_map || floor_of_newer_map) ->
              has_floor = true; taken = false }
  :: assert(!(goal && effects == 1 && !taken && receivers_map == MAPS - 1))
  od
}
