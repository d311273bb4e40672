/**
 * The transport of dskit, which Loki's members speak: TCP alone, a connection for each packet.
 *
 *   packet   01 | size u8, address of the sender | packet | MD5 of it, 16
 *   stream   02 | both ways
 */
import { createHash } from "node:crypto";
import { createServer, type Server, type Socket } from "node:net";
import type { ConnectionOptions } from "node:tls";
import { createServer as createTlsServer, type TlsOptions } from "node:tls";
import type {
  GossipHearer,
  GossipStream,
  GossipTransport,
} from "../../core/ports/gossip-transport.ts";
import { dial, joinAddress } from "./dial.ts";
import { SocketStream } from "./socket-stream.ts";

const PACKET = 1;
const STREAM = 2;
const DIGEST_SIZE = 16;
/** No member sends larger ones. */
const PACKET_SIZE_MAX = 16 * 1024 * 1024;
/** Packets on their way at once. What comes then is dropped: it is told again. */
const SENDING_MAX = 256;
/** Bytes that all incoming connections hold together. Beyond it large messages are dropped, and probes still pass. */
const RECEIVING_BYTES_MAX = 48 * 1024 * 1024;
const SMALL_BYTES = 64 * 1024;
const FIRST_BYTES_MS = 10_000;

export interface TcpTransportOptions {
  /** Where it listens, nowhere for who only asks; the first address gives its port to the others when that is 0. */
  readonly hosts: readonly string[];
  readonly port: number;
  readonly dialTimeoutMs: number;
  readonly writeTimeoutMs: number;
  readonly tls?: { readonly server: TlsOptions; readonly client: ConnectionOptions } | undefined;
}

export interface ListeningTransport extends GossipTransport {
  /** Where others find it; who knows better says so before anything is sent. */
  address: string;
}

export async function openTcpTransport(options: TcpTransportOptions): Promise<ListeningTransport> {
  const transport = new TcpTransport(options);
  await transport.open();
  return transport;
}

class TcpTransport implements ListeningTransport {
  readonly #options: TcpTransportOptions;
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  #hearer: GossipHearer | undefined;
  #sending = 0;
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
      port = await listening(server, host, port);
      this.#servers.push(server);
    }
    if (hosts[0] !== undefined) this.address = joinAddress(hosts[0], port);
  }

  listen(hearer: GossipHearer): void {
    this.#hearer = hearer;
  }

  send(to: string, packet: Uint8Array): void {
    if (this.#sending >= SENDING_MAX) return;
    this.#sending++;
    // A member that is gone is found out by the protocol, not here.
    void this.#send(to, packet)
      .catch(() => {})
      .finally(() => {
        this.#sending--;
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
      // The other side has nothing to say; its end must be read to be seen.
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
    this.#keep(socket);
    return socket;
  }

  #keep(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
  }

  #limitReceived(socket: Socket): void {
    let received = 0;
    socket.on("data", ({ length }: Uint8Array) => {
      if (socket.destroyed) return;
      received += length;
      this.#receivingBytes += length;
      if (received > SMALL_BYTES && this.#receivingBytes > RECEIVING_BYTES_MAX)
        socket.destroy(new Error(`incoming gossip exceeds ${RECEIVING_BYTES_MAX} bytes at once`));
    });
    socket.once("close", () => {
      this.#receivingBytes -= received;
    });
  }

  async #accept(socket: Socket): Promise<void> {
    this.#keep(socket);
    socket.setNoDelay(true);
    const from = joinAddress(socket.remoteAddress ?? "", socket.remotePort ?? 0);
    const stream = new SocketStream(socket, from);
    this.#limitReceived(socket);
    const timer = setTimeout(() => socket.destroy(), FIRST_BYTES_MS);
    try {
      const first = await stream.read();
      if (first?.[0] === STREAM && this.#hearer !== undefined) {
        stream.unread(first.subarray(1));
        this.#hearer.stream(stream);
        return;
      }
      if (first?.[0] === PACKET) this.#hearPacket(await allOf(stream, first));
    } catch {
      // Whoever breaks off says it again.
    } finally {
      clearTimeout(timer);
    }
    stream.close();
  }

  /** A packet whose digest is wrong was damaged on its way: it is told again. */
  #hearPacket(bytes: Uint8Array): void {
    const start = 2 + (bytes[1] ?? 0);
    const end = bytes.length - DIGEST_SIZE;
    if (end < start) return;
    const packet = bytes.subarray(start, end);
    const digest = createHash("md5").update(packet).digest();
    if (!digest.equals(bytes.subarray(end))) return;
    const from = Buffer.from(bytes.subarray(2, start)).toString("latin1");
    this.#hearer?.packet(from, packet);
  }

  async close(): Promise<void> {
    const closed = this.#servers.map(
      (server) => new Promise<void>((resolve) => server.close(() => resolve())),
    );
    for (const socket of this.#sockets) socket.destroy();
    await Promise.all(closed);
  }
}

/** Everything until the sender closes; Corrupt senders are cut off at the largest size. */
async function allOf(stream: GossipStream, first: Uint8Array): Promise<Uint8Array> {
  const pieces = [first];
  let size = first.length;
  for (;;) {
    const next = await stream.read();
    if (next === undefined) return pieces.length === 1 ? first : Buffer.concat(pieces);
    pieces.push(next);
    size += next.length;
    if (size > PACKET_SIZE_MAX) return new Uint8Array();
  }
}

/** Resolves to the port. */
export function listening(server: Server, host: string, port: number): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen({ host, port }, () => {
      server.off("error", reject);
      server.on("error", () => {});
      const address = server.address();
      resolve(typeof address === "object" && address !== null ? address.port : port);
    });
  });
}
