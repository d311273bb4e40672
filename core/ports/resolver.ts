/** The DNS port: resolves host names and SRV records. */
export interface Resolver {
  /**
   * Resolves a host; an IP address resolves to itself. Rejects with Unavailable if there are no
   * records.
   */
  addresses(host: string): Promise<readonly string[]>;
  /** SRV records of a name such as `_gossip._tcp.loki`. Rejects with Unavailable when there are none. */
  services(name: string): Promise<readonly ServiceRecord[]>;
}

export interface ServiceRecord {
  readonly host: string;
  readonly port: number;
}
