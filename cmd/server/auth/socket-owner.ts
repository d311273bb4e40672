/** Finds out on Linux whether this process's account made a loopback connection. */

import { readFile } from "node:fs/promises";
import { isLoopback, parseAddress } from "../../../core/lib/net/addresses.ts";

export interface Connection {
  /** The client's address and port. */
  readonly address: string;
  readonly port: number;
  readonly serverPort: number;
}

/** The kernel prints its tables in pages, and can skip a row if sockets close meanwhile. */
const MAX_READS = 3;

export async function isFromOwnAccount(connection: Connection): Promise<boolean> {
  if (process.platform !== "linux" || !isLoopback(connection.address)) return false;
  for (let reads = 0; reads < MAX_READS; reads++) {
    // A kernel without IPv6 has no second table.
    const tables = await Promise.all(
      ["tcp", "tcp6"].map((name) => readFile(`/proc/net/${name}`, "latin1").catch(() => "")),
    );
    const owners = findSocketOwners(tables.join(""), connection);
    if (owners.length > 0) return owners.every((uid) => uid === process.geteuid!());
  }
  return false;
}

/**
 * Returns the user IDs of the client sockets that match the connection, in the text of
 * /proc/net/tcp or tcp6. A closed socket has the inode 0 and may be listed as root's, whoever made
 * it, so its owner is undefined.
 */
export function findSocketOwners(table: string, connection: Connection): (number | undefined)[] {
  const [port, serverPort] = [connection.port, connection.serverPort].map((number) =>
    number.toString(16).toUpperCase().padStart(4, "0"),
  );
  // The columns are the local and remote addresses, four others, the user, a timeout and the inode.
  const row = new RegExp(
    `: (\\w+):${port} \\w+:${serverPort}(?: +\\S+){4} +(\\d+) +\\S+ +(\\d+)`,
    "g",
  );
  const address = parseAddress(connection.address)?.join();
  return [...table.matchAll(row)]
    .filter(([, hex]) => decodeAddress(hex!)?.join() === address)
    .map(([, , uid, inode]) => (inode === "0" ? undefined : Number(uid)));
}

/** An address is printed as one or four 32-bit words in the processor's byte order. */
function decodeAddress(hex: string): readonly number[] | undefined {
  const words = Uint32Array.from(hex.match(/.{8}/g) ?? [], (word) => Number.parseInt(word, 16));
  const bytes = Buffer.from(words.buffer);
  if (bytes.length === 4) return [...bytes];
  return parseAddress(bytes.toString("hex").replace(/.{4}(?!$)/g, "$&:"));
}
