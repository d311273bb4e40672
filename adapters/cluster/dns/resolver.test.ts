/** Tests how the search list in resolv.conf is applied to SRV lookups. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { Resolver } from "node:dns/promises";
import { test } from "node:test";
import * as fc from "fast-check";
import { searchNames, searchServices } from "./resolver.ts";

const POD_RESOLV_CONF = "search logs.svc.test svc.test test\noptions ndots:5\n";

test("the search list comes first for a name with fewer than ndots dots", () => {
  assert.deepEqual(searchNames("a.b", POD_RESOLV_CONF), [
    "a.b.logs.svc.test",
    "a.b.svc.test",
    "a.b.test",
    "a.b",
  ]);
  assert.deepEqual(searchNames("a.b.", POD_RESOLV_CONF), ["a.b"]);
  // The last `search` or `domain` line wins, `#` and `;` start comments, and ndots defaults to 1.
  assert.deepEqual(searchNames("a.b", "search old\ndomain x. # why\n; search no"), [
    "a.b",
    "a.b.x",
  ]);
  assert.deepEqual(searchNames("a.b", "search x .\r\noptions rotate ndots:2"), ["a.b.x", "a.b"]);
});

test("the literal name is tried exactly once for any resolv.conf", async () => {
  const word = fc.oneof(fc.constantFrom("\nsearch", "\noptions", "ndots:3", ".", "#"), fc.string());
  const isTriedOnce = (words: string[]) =>
    searchNames("a.b", words.join(" ")).filter((name) => name === "a.b").length === 1;
  await fc.assert(fc.property(fc.array(word), isTriedOnce), { seed: 1 });
});

const DNS_HEADER_BYTES = 12;
const FLAGS_FOUND = 0x8580;
const FLAGS_NO_SUCH_NAME = 0x8583;
const POINTER_TO_QUESTION_NAME = 0xc000 | DNS_HEADER_BYTES;
const TYPE_SRV = 33;
const CLASS_INTERNET = 1;

/** DNS writes each label after its length, and ends the name with a zero. */
function encodeDnsName(name: string): Buffer {
  const labels = name.split(".").flatMap((label) => [label.length, ...Buffer.from(label)]);
  return Buffer.from([...labels, 0]);
}

/** Encodes the values in order, big-endian. The keys only name the fields for the reader. */
function encodeUint16Fields(fields: Record<string, number>): Buffer {
  return Buffer.from(Object.values(fields).flatMap((value) => [value >> 8, value & 0xff]));
}

/** Responds as a DNS server whose only record maps `_mc._tcp.cache.logs.svc.test` to pod.test:99. */
function respondToDnsQuery(query: Buffer): Buffer {
  const nameEnd = query.indexOf(0, DNS_HEADER_BYTES) + 1;
  const name = query.subarray(DNS_HEADER_BYTES, nameEnd).toString().toLowerCase();
  const exists = name === encodeDnsName("_mc._tcp.cache.logs.svc.test").toString();
  const header = encodeUint16Fields({
    id: query.readUInt16BE(0),
    flags: exists ? FLAGS_FOUND : FLAGS_NO_SUCH_NAME,
    questions: 1,
    answers: exists ? 1 : 0,
    authorityRecords: 0,
    additionalRecords: 0,
  });
  // The response repeats the question: the name, and four bytes of type and class.
  const question = query.subarray(DNS_HEADER_BYTES, nameEnd + 4);
  if (!exists) return Buffer.concat([header, question]);
  const record = Buffer.concat([
    encodeUint16Fields({ priority: 0, weight: 0, port: 99 }),
    encodeDnsName("pod.test"),
  ]);
  const recordHeader = encodeUint16Fields({
    name: POINTER_TO_QUESTION_NAME,
    type: TYPE_SRV,
    class: CLASS_INTERNET,
    ttlHigh: 0,
    ttlLow: 1,
    length: record.length,
  });
  return Buffer.concat([header, question, recordHeader, record]);
}

test("a short SRV name resolves through the search list", async () => {
  const server = createSocket("udp4", (query, from) => {
    server.send(respondToDnsQuery(query), from.port, from.address);
  });
  await new Promise<void>((resolve) => server.bind(0, "127.0.0.1", resolve));
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${server.address().port}`]);
  const find = (name: string) =>
    searchServices(name, POD_RESOLV_CONF, (candidate) => resolver.resolveSrv(candidate));
  try {
    for (const name of ["cache", "cache.logs.svc", "cache.logs.svc.test."])
      assert.deepEqual(await find(`_mc._tcp.${name}`), [{ host: "pod.test", port: 99 }]);
    await assert.rejects(find("_mc._tcp.other"), /_mc._tcp.other: ENOTFOUND/);
  } finally {
    server.close();
  }
});
