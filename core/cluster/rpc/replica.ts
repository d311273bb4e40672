/** The messages through which lokits ingesters keep reads complete and share their flushes. */
import { type MessageOf, message, repeated } from "../../lib/bytes/proto-message.ts";
import { bool, int, int64, string, uint, uint64 } from "../../lib/bytes/proto-scalars.ts";

const MEMBER = message({ id: [1, string], address: [2, string], zone: [3, string] });
const INDEX_PERIOD = message({ fromMs: [1, int], prefix: [2, string] });
const WAL_LOSS = message({
  fromMs: [1, int],
  throughMs: [2, int],
  tenants: [3, repeated(string)],
  hasCopies: [4, bool],
});

/** What a querier must know about an ingester after it has read its memory. */
export const REPLICA_STATUS = message({
  /**
   * Changes when the ingester starts and when it becomes complete, because lines that it lacks in
   * memory may then be in very new index files. Empty once no listing in use can predate that.
   */
  epoch: [1, string],
  /** Counts the members whose lines this process has seen move to the store for good. */
  departures: [2, uint],
  /** Set while the ingester must not count toward a quorum, as after the loss of its disk. */
  isIncomplete: [3, bool],
  /** The ingesters that may hold unflushed lines, including any that are not in the ring. */
  roster: [4, repeated(MEMBER)],
  /** The lowest replication factor of any unflushed lines that it knows of. */
  lowestFactor: [5, uint],
  /** Where it indexes the lines that it flushes. */
  indexes: [6, repeated(INDEX_PERIOD)],
  /** The warning that its store is not the recorded one, if so. */
  storeMismatch: [7, string],
  /** The lines that damage of its WAL may have lost. */
  walLoss: [8, WAL_LOSS],
});

export type ReplicaStatus = MessageOf<typeof REPLICA_STATUS>;

export const JOIN_REQUEST = message({
  id: [1, string],
  address: [2, string],
  zone: [3, string],
  lowestFactor: [4, uint],
  /** The number of starts that its disk has seen. */
  startCount: [5, uint],
});

export const JOIN_RESPONSE = message({
  /** The roster from before the call. */
  roster: [1, repeated(MEMBER)],
  /** The IDs of members that are leaving the ring, and whose lines are all stored. */
  retired: [2, repeated(string)],
  /** Whether the called ingester may hold lines that it acknowledged alone. */
  hasSingleCopies: [3, bool],
  lowestFactor: [4, uint],
  configuredFactor: [5, uint],
  startCount: [6, uint],
  /** The caller's count from before this call, or 0 if it is unknown. */
  callerStartCount: [7, uint],
});

/** The settings and data that all members must have in common. */
export const MEMBER_FACTS = message({
  facts: [1, repeated(message({ name: [1, string], value: [2, string] }))],
});

export const RETIRE_REQUEST = message({ id: [1, string] });

export const QUORUM_STATE = message({
  /** Set if the ingester is not stopping, and cannot serve without a quorum. */
  needsQuorum: [1, bool],
  /** Set if it is stopping, but still serves in case the others need it. */
  isWaiting: [2, bool],
});

/** Asks for all lines that arrived at least this long ago. An age needs no agreement of clocks. */
export const STORE_LINES_REQUEST = message({ ageMs: [1, uint] });

/** The time in which the caller has lines of a stream to upload. Both bounds are inclusive. */
const DUE_STREAM = message({
  tenant: [1, string],
  labels: [2, string],
  minTime: [3, int64],
  maxTime: [4, int64],
  /** Asks to store that time now, instead of when its chunks are due. */
  isUrgent: [5, bool],
});

export const STORED_CHUNKS_REQUEST = message({
  id: [1, string],
  streams: [2, repeated(DUE_STREAM)],
  /** The caller then comes after all other replicas, even where gossip has not told them yet. */
  isLeaving: [3, bool],
});

/** A chunk that is stored and indexed. `a` and `b` are the halves of its digest. */
const STORED_CHUNK = message({
  fingerprint: [1, uint64],
  fromMs: [2, int],
  throughMs: [3, int],
  checksum: [4, uint],
  kb: [5, uint],
  entries: [6, uint],
  minTime: [7, int64],
  maxTime: [8, int64],
  a: [9, uint],
  b: [10, uint],
  /** The time since it was indexed. */
  ageMs: [11, uint],
  /** Where it is indexed. */
  index: [12, repeated(string)],
});

const STORED_STREAM = message({
  /** The stream's position in the request. */
  position: [1, uint],
  chunks: [2, repeated(STORED_CHUNK)],
  /** Set if the called ingester comes before the caller and will store more lines of that time. */
  isPending: [3, bool],
});

export const STORED_CHUNKS_RESPONSE = message({
  streams: [1, repeated(STORED_STREAM)],
  /** The chunks that the ingester has uploaded since it started. */
  uploadCount: [2, uint],
});
