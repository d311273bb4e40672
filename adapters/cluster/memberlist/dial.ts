/** Opens TCP or TLS connections to other gossip members, and parses and formats their addresses. */
import { connect, type Socket } from "node:net";
import { type ConnectionOptions, connect as connectTls } from "node:tls";
import { Unavailable } from "../../../core/model/errors.ts";
import { unavailable } from "./socket-stream.ts";

export interface DialOptions {
  readonly timeoutMs: number;
  readonly tls?: ConnectionOptions | undefined;
}

export function dial(to: string, { timeoutMs, tls }: DialOptions): Promise<Socket> {
  const { host, port } = splitAddress(to);
  return new Promise((resolve, reject) => {
    const socket = tls === undefined ? connect({ host, port }) : connectTls({ ...tls, host, port });
    const timer = setTimeout(() => {
      socket.destroy();
      reject(new Unavailable(`${to}: no connection within ${timeoutMs} ms`));
    }, timeoutMs);
    const onError = (error: Error) => {
      clearTimeout(timer);
      reject(unavailable(to, error));
    };
    socket.once("error", onError);
    socket.once(tls === undefined ? "connect" : "secureConnect", () => {
      clearTimeout(timer);
      // An error that arrives before the caller adds its own listener must not crash the process.
      socket.on("error", () => {});
      socket.off("error", onError);
      socket.setNoDelay(true);
      resolve(socket);
    });
  });
}

export function splitAddress(address: string): { host: string; port: number } {
  const colon = address.lastIndexOf(":");
  const host = address.slice(0, colon).replace(/^\[(.*)\]$/, "$1");
  return { host, port: Number(address.slice(colon + 1)) };
}

/**
 * Formats `host:port`. An IPv6 host gets brackets, and an IPv4-mapped host such as
 * `::ffff:10.0.0.1` becomes plain IPv4.
 */
export function joinAddress(host: string, port: number): string {
  const plain = host.replace(/^::ffff:(?=\d+\.)/, "");
  return plain.includes(":") ? `[${plain}]:${port}` : `${plain}:${port}`;
}
