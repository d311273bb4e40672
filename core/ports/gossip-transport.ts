/**
 * The network transport of memberlist, the gossip protocol through which cluster members find each
 * other. Addresses have the form `10.0.0.1:7946`.
 */

export interface GossipTransport {
  /** Sends a packet, best effort and unacknowledged. The transport takes ownership of the bytes. */
  send(to: string, packet: Uint8Array): void;
  /** Opens a stream. Rejects with Unavailable if it cannot connect within the timeout. */
  dial(to: string): Promise<GossipStream>;
  /** Passes incoming packets and streams to the handler until the transport is closed. */
  listen(handler: GossipHandler): void;
  close(): Promise<void>;
}

export interface GossipHandler {
  /** `from` is where the sender can be reached. */
  packet(from: string, packet: Uint8Array): void;
  /** Accepts an incoming stream. The handler must close it. */
  stream(stream: GossipStream): void;
}

export interface GossipStream {
  /** The peer's address, for log and error messages. */
  readonly from: string;
  /** Returns the next bytes, or undefined at the end. Rejects if the connection breaks. */
  read(): Promise<Uint8Array | undefined>;
  write(bytes: Uint8Array): Promise<void>;
  /** Closes the stream. It is safe to call more than once. */
  close(): void;
}
