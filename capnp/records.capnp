# What is stored: each value in RocksDB is one Stored. Which key holds which kind is in
# memory/rows/store_keys.h, the plain structs are in protocol/storage/row.h. The structs of wire.capnp that
# these embed are stored too.
#
# DO NOT CHANGE OR RENUMBER what is here: no ordinal, type, default, order of union members or file
# id. Grow by adding at the next ordinal.

@0x8122c2c94aeec161;

using Cxx = import "/capnp/c++.capnp";
using Wire = import "wire.capnp";
$Cxx.namespace("waggle::wire");

const storedFormat :UInt16 = 1;

struct Stored {
  format @0 :UInt16;
  union {
    # Not a kind: what bytes that were never written would say.
    none @1 :Void;
    value @2 :Wire.Value;
    record @3 :Wire.Record;
    store @4 :StoreRow;
    swarm @5 :SwarmRow;
    writer @6 :WriterRow;
    outcome @7 :Wire.Outcome;
    receipt @8 :Wire.Receipt;
    identity @9 :IdentityRow;
    mutation @10 :Wire.Mutation;
    cursor @11 :Wire.Cursor;
    # What a writer was told of consecutive seqs, not empty. Format 1 of the store had an `outcome`
    # for each.
    outcomes @12 :List(Wire.Outcome);
    conflict @13 :Wire.Conflict;
    # In place of `cursor`, where not the whole state may be held.
    held @14 :HeldState;
    # In place of `mutation`. A reader that does not know it must not send the write again.
    decided @15 :DecidedWrite;
  }
  partDates @16 :Data;  # of `record`: crdt/part_dates.h
}

struct HeldState {
  cursor @0 :Wire.Cursor;
  view @1 :UInt64;
  scope @2 :UInt64;
  level @3 :UInt8;
}

struct DecidedWrite {
  mutation @0 :Wire.Mutation;
  at @1 :UInt64;
  acknowledged @2 :Bool;
  intent @3 :Intent;  # with it, `at` may be 0: the write is not decided
}

struct Intent {
  patch @0 :Data;
  followsView @1 :Bool;
  conditionReplaced @2 :Bool;
  expectedUnchanged @3 :Bool;
  superseded @4 :Bool;
  leftViewIncarnation @5 :UInt64;
  leftViewSeq @6 :UInt64;
  replaced @7 :UInt64;
  queuedIncarnation @8 :UInt64;
  queuedSeq @9 :UInt64;
}

struct StoreRow {
  epoch @0 :UInt64;
  hlcBound @1 :UInt64;  # unused
  revisionBase @2 :UInt64;
  schedules @3 :List(StoredSchedule);
}

struct StoredSchedule {
  name @0 :Text;
  swarm @1 :Text;
  periodStartWallMillis @2 :Int64;
  runs @3 :UInt64;
  lastWallMillis @4 :Int64;
  lastOutcome @5 :Text;
  lastText @6 :Text;
  rhythm @7 :Text;
  servedLocalMillis @8 :Int64;
  servedRequest @9 :UInt64;
  partlyDecided @10 :Bool;
}

struct SwarmRow {
  swarm @0 :Text;
  lineage @1 :List(Wire.EpochEnd);
  head @2 :UInt64;
  floor @3 :UInt64;
  channel @4 :Text;
  clientsMark @5 :UInt64;
  membersMark @6 :UInt64;
  digest :group {
    high @7 :UInt64;
    low @8 :UInt64;
  }
  hasDigest @9 :Bool;
  lastConflict @10 :UInt64;
  lastToken @11 :UInt64;  # of a claim
  deleted @12 :Bool;
  headSamples @13 :List(HeadSample);
  publicThrough @14 :UInt64;
  floorHlc @15 :UInt64;
  cleared @16 :UInt64;
  clearedHlc @17 :UInt64;
  auxMaintained @18 :Bool;  # absent up to 0.3.1
  historyDepths @19 :UInt64;
  historyCut @20 :UInt64;
  begins @21 :UInt64;
}

struct HeadSample {
  wallMillis @0 :Int64;
  head @1 :UInt64;
}

struct WriterRow {
  swarm @0 :Text;
  agent @1 :Text;
  incarnation @2 :UInt64;
  through @3 :UInt64;
  beyondHeard @4 :UInt64;
  usedWallMillis @5 :Int64;
  refused @6 :List(RefusedWrite);
  retired @7 :Bool;
  lastRefused @8 :UInt64;
}

struct RefusedWrite {
  keyHash @0 :UInt64;
  incarnation @1 :UInt64;
  seq @2 :UInt64;
  unused3 @3 :UInt64;
  unused4 @4 :Int64;
  movedPositions @5 :Bool;
  unused6 @6 :Bool;
}

struct IdentityRow {
  swarm @0 :Text;
  agent @1 :Text;
  token @2 :Data;  # 16 bytes
}
