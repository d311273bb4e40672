/**
 * The gossip transport of Grafana's dskit library, which Loki uses. It runs over TCP only, and
 * opens a new connection for each packet. The first byte of a connection gives its type:
 *
 * - 1, a packet: the length of the sender's address (1 byte), that address, the payload, and the
 * payload's MD5 (16 bytes).
 * - 2, a stream: arbitrary bytes follow in both directions.
 */

import { createHash } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import type { ConnectionOptions } from "node:tls";
import { createServer as createTlsServer, type TlsOptions } from "node:tls";
import type {
  GossipHandler,
  GossipStream,
  GossipTransport,
} from "../../../core/ports/gossip-transport.ts";
import { dial, joinAddress } from "./dial.ts";
import { SocketStream } from "./socket-stream.ts";

const PACKET = 1;
const STREAM = 2;
const DIGEST_SIZE = 16;
/** The size limit of an incoming packet. Well-behaved members stay below it. */
const MAX_PACKET_SIZE = 16 * 1024 * 1024;
/**
 * The limit on packets in flight. Further packets are dropped, which is safe because gossip
 * retransmits.
 */
const MAX_PACKETS_IN_FLIGHT = 256;
/**
 * The limit on bytes received across all open incoming connections. Above it, connections with
 * large messages are closed, while small messages such as probes still get through.
 */
const MAX_RECEIVING_BYTES = 48 * 1024 * 1024;
const SMALL_MESSAGE_BYTES = 64 * 1024;
/** The time that a new connection has to deliver its packet or to start a stream. */
const ACCEPT_TIMEOUT_MS = 10_000;

export interface TcpTransportOptions {
  /**
   * The bind addresses, empty for a client-only member. If `port` is 0, all use the port that the
   * first one gets.
   */
  readonly hosts: readonly string[];
  readonly port: number;
  readonly dialTimeoutMs: number;
  readonly writeTimeoutMs: number;
  readonly tls?: { readonly server: TlsOptions; readonly client: ConnectionOptions } | undefined;
}

export interface ListeningTransport extends GossipTransport {
  /** The advertised address. It may be overridden before anything is sent. */
  address: string;
}

/** Creates the transport, and resolves once it listens on all bind addresses. */
export async function openTcpTransport(options: TcpTransportOptions): Promise<ListeningTransport> {
  const transport = new TcpTransport(options);
  await transport.open();
  return transport;
}

class TcpTransport implements ListeningTransport {
  readonly #options: TcpTransportOptions;
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  #handler: GossipHandler | undefined;
  #packetsInFlight = 0;
  #receivingBytes = 0;
  address = "";

  constructor(options: TcpTransportOptions) {
    this.#options = options;
  }

  async open(): Promise<void> {
    const { hosts, tls } = this.#options;
    let { port } = this.#options;
    for (const host of hosts) {
      const accept = (socket: Socket) => void this.#accept(socket);
      const server = tls === undefined ? createServer(accept) : createTlsServer(tls.server, accept);
      port = await listenOn(server, host, port);
      this.#servers.push(server);
    }
    if (hosts[0] !== undefined) this.address = joinAddress(hosts[0], port);
  }

  listen(handler: GossipHandler): void {
    this.#handler = handler;
  }

  send(to: string, packet: Uint8Array): void {
    if (this.#packetsInFlight >= MAX_PACKETS_IN_FLIGHT) return;
    this.#packetsInFlight++;
    // Send errors are ignored, because probes detect failed members.
    void this.#send(to, packet)
      .catch(() => {})
      .finally(() => {
        this.#packetsInFlight--;
      });
  }

  async #send(to: string, packet: Uint8Array): Promise<void> {
    const socket = await this.#dial(to);
    const sender = Buffer.from(this.address);
    const head = Buffer.of(PACKET, sender.length);
    const digest = createHash("md5").update(packet).digest();
    const timer = setTimeout(() => socket.destroy(), this.#options.writeTimeoutMs);
    await new Promise<void>((resolve) => {
      socket.once("close", () => resolve());
      socket.end(Buffer.concat([head, sender, packet, digest]));
      // The peer sends nothing, but the socket must be read to observe its close.
      socket.resume();
    });
    clearTimeout(timer);
  }

  async dial(to: string): Promise<GossipStream> {
    const socket = await this.#dial(to);
    const stream = new SocketStream(socket, to);
    await stream.write(Uint8Array.of(STREAM));
    return stream;
  }

  async #dial(to: string): Promise<Socket> {
    const { dialTimeoutMs: timeoutMs, tls } = this.#options;
    const socket = await dial(to, { timeoutMs, tls: tls?.client });
    this.#track(socket);
    return socket;
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
  }

  #limitReceived(socket: Socket): void {
    let received = 0;
    socket.on("data", ({ length }: Uint8Array) => {
      if (socket.destroyed) return;
      received += length;
      this.#receivingBytes += length;
      if (received > SMALL_MESSAGE_BYTES && this.#receivingBytes > MAX_RECEIVING_BYTES)
        socket.destroy(new Error(`incoming gossip exceeds ${MAX_RECEIVING_BYTES} bytes at once`));
    });
    socket.once("close", () => {
      this.#receivingBytes -= received;
    });
  }

  async #accept(socket: Socket): Promise<void> {
    this.#track(socket);
    socket.setNoDelay(true);
    const from = joinAddress(socket.remoteAddress ?? "", socket.remotePort ?? 0);
    const stream = new SocketStream(socket, from);
    this.#limitReceived(socket);
    const timer = setTimeout(() => socket.destroy(), ACCEPT_TIMEOUT_MS);
    try {
      const first = await stream.read();
      if (first?.[0] === STREAM && this.#handler !== undefined) {
        stream.unread(first.subarray(1));
        this.#handler.stream(stream);
        return;
      }
      if (first?.[0] === PACKET) this.#handlePacket(await readAll(stream, first));
    } catch {
      // A broken connection is harmless, because gossip retransmits.
    } finally {
      clearTimeout(timer);
    }
    stream.close();
  }

  /** Drops a packet whose digest does not match. Gossip retransmits it. */
  #handlePacket(bytes: Uint8Array): void {
    // The payload follows the type byte, the address length byte and the sender's address.
    const start = 2 + (bytes[1] ?? 0);
    const end = bytes.length - DIGEST_SIZE;
    if (end < start) return;
    const packet = bytes.subarray(start, end);
    const digest = createHash("md5").update(packet).digest();
    if (!digest.equals(bytes.subarray(end))) return;
    const from = Buffer.from(bytes.subarray(2, start)).toString("latin1");
    this.#handler?.packet(from, packet);
  }

  async close(): Promise<void> {
    const closed = this.#servers.map(
      (server) => new Promise<void>((resolve) => server.close(() => resolve())),
    );
    for (const socket of this.#sockets) socket.destroy();
    await Promise.all(closed);
  }
}

/** Reads until the sender closes. Returns no bytes if the packet exceeds the size limit. */
async function readAll(stream: GossipStream, first: Uint8Array): Promise<Uint8Array> {
  const chunks = [first];
  let size = first.length;
  for (;;) {
    const next = await stream.read();
    if (next === undefined) return chunks.length === 1 ? first : Buffer.concat(chunks);
    chunks.push(next);
    size += next.length;
    if (size > MAX_PACKET_SIZE) return new Uint8Array();
  }
}

/** Starts listening, and resolves to the port that was bound. */
export async function listenOn(server: Server, host: string, port: number): Promise<number> {
  await once(server.listen({ host, port }), "listening");
  server.on("error", () => {});
  return (server.address() as AddressInfo).port;
}
