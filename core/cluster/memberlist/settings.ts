/** The intervals and limits of the gossip protocol. */

export interface GossipSettings {
  readonly probeIntervalMs: number;
  /** After this long without an ack, indirect probes are sent. */
  readonly probeTimeoutMs: number;
  /** The number of members that probe indirectly. */
  readonly indirectProbes: number;
  readonly gossipIntervalMs: number;
  /** The number of members gossiped to per interval. */
  readonly gossipNodes: number;
  /**
   * How long members that were declared dead still receive gossip, so that they can announce that
   * they are alive.
   */
  readonly gossipToDeadMs: number;
  /** How long until a dead member's name may be reused at another address; 0 for never. */
  readonly deadReclaimMs: number;
  /** Each broadcast is transmitted this many times per decimal digit of the member count. */
  readonly retransmitFactor: number;
  /** The minimum suspicion timeout, in probe intervals times log10 of the member count. */
  readonly suspicionFactor: number;
  /** The multiplier of that timeout while no other member confirms the suspicion. */
  readonly suspicionMaxFactor: number;
  /** The push/pull interval, which grows in large clusters. */
  readonly syncIntervalMs: number;
  /** The size limit of a packet, including headers and encryption. */
  readonly maxPacketBytes: number;
}

/** Loki's settings, for packets over TCP. */
export const LOKI_GOSSIP_SETTINGS: GossipSettings = {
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
  maxPacketBytes: 10 * 1024 * 1024,
};

/** memberlist's LAN defaults, which serf uses. */
export const LAN_GOSSIP_SETTINGS: GossipSettings = {
  ...LOKI_GOSSIP_SETTINGS,
  probeIntervalMs: 1000,
  probeTimeoutMs: 500,
  maxPacketBytes: 1400,
};
