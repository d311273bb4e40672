/** How often members look after each other, and how much they say at once. */

export interface GossipSettings {
  readonly probeIntervalMs: number;
  /** After so long without an answer others are asked to try. */
  readonly probeTimeoutMs: number;
  /** How many others. */
  readonly indirectProbes: number;
  readonly gossipIntervalMs: number;
  /** Members that are told at each turn. */
  readonly gossipNodes: number;
  /** How long the dead are still told that they are. */
  readonly gossipToDeadMs: number;
  /** After how long a dead member's name may come from another address; 0 for never. */
  readonly deadReclaimMs: number;
  /** Each message is told so many times for each digit of the number of members. */
  readonly retransmitFactor: number;
  /** A suspect has so many probe intervals, for each digit of that number, to say that it lives … */
  readonly suspicionFactor: number;
  /** … and so many times that while nobody else suspects it. */
  readonly suspicionMaxFactor: number;
  /** How often all is told to one member; less often among many. */
  readonly syncIntervalMs: number;
  /** Bytes of a packet, head and seal included. */
  readonly packetSizeMax: number;
}

/** Loki's: packets go over TCP. */
export const DSKIT_GOSSIP: GossipSettings = {
  probeIntervalMs: 5000,
  probeTimeoutMs: 2000,
  indirectProbes: 3,
  gossipIntervalMs: 200,
  gossipNodes: 3,
  gossipToDeadMs: 30_000,
  deadReclaimMs: 0,
  retransmitFactor: 4,
  suspicionFactor: 4,
  suspicionMaxFactor: 6,
  syncIntervalMs: 30_000,
  packetSizeMax: 10 * 1024 * 1024,
};

/** memberlist's own for a local network, as serf uses it. */
export const LAN_GOSSIP: GossipSettings = {
  ...DSKIT_GOSSIP,
  probeIntervalMs: 1000,
  probeTimeoutMs: 500,
  packetSizeMax: 1400,
};
