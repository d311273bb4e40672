/** Tests the lookup of a connection's owner in the kernel's socket tables. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { findSocketOwners } from "./socket-owner.ts";

const V4 = "0100007F";
const V6 = "00000000000000000000000001000000";
const MAPPED = "0000000000000000FFFF00000100007F";
const row = (local: string, remote: string, uid: number, inode = 77) =>
  `  12: ${local} ${remote} 01 00000000:00000000 02:000005DC 00000000  ${uid}        0 ${inode} 1 0000000000000000 20 4 30 10 -1\n`;
const find = (address: string, ...rows: string[]) =>
  findSocketOwners(rows.join(""), { address, port: 0xc350, serverPort: 0xc1c });

test("the owner is that of the client's socket, in each address family", () => {
  for (const [address, hex] of [
    ["127.0.0.1", V4],
    ["::ffff:127.0.0.1", V4],
    ["127.0.0.1", MAPPED],
    ["::1", V6],
  ] as const) {
    const [client, server] = [`${hex}:C350`, `${hex}:0C1C`];
    assert.deepEqual(find(address, row(server, client, 0), row(client, server, 1000)), [1000]);
  }
});

test("sockets with another address or port do not count, and a closed one has no owner", () => {
  const server = `${V4}:0C1C`;
  const others = [
    row("0200007F:C350", server, 0),
    row(`${V6}:C350`, `${V6}:0C1C`, 0),
    row(`${V4}:C351`, server, 0),
    row(`${V4}:C350`, `${V4}:0C1D`, 0),
  ];
  assert.deepEqual(find("127.0.0.1", ...others), []);
  assert.deepEqual(find("127.0.0.1", ...others, row(`${V4}:C350`, server, 0, 0)), [undefined]);
});
