/** The messages through which lokits ingesters and queriers keep reads complete. */
import { type MessageOf, message, repeated } from "./message.ts";
import { bool, string, uint } from "./scalars.ts";

const MEMBER = message({ id: [1, string], address: [2, string], zone: [3, string] });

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
});

export type ReplicaStatus = MessageOf<typeof REPLICA_STATUS>;

export const JOIN_REQUEST = MEMBER;

export const JOIN_RESPONSE = message({
  /** The roster from before the call. */
  roster: [1, repeated(MEMBER)],
  /** The IDs of members that are leaving the ring, and whose lines are all stored. */
  retired: [2, repeated(string)],
  /** Whether the called ingester may hold lines that it acknowledged alone. */
  hasSingleCopies: [3, bool],
});

export const RETIRE_REQUEST = message({ id: [1, string] });

/** Asks for all lines that arrived at least this long ago. An age needs no agreement of clocks. */
export const STORE_LINES_REQUEST = message({ ageMs: [1, uint] });
