/** Tests how the search list in resolv.conf is applied to SRV lookups. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { Resolver } from "node:dns/promises";
import { test } from "node:test";
import fc from "fast-check";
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
  assert.deepEqual(searchNames("a.b", "search old\ndomain x. # why\n; search no"), [
    "a.b",
    "a.b.x",
  ]);
  assert.deepEqual(searchNames("a.b", "search x .\r\noptions rotate ndots:2"), ["a.b.x", "a.b"]);
});

test("the literal name is tried exactly once for any resolv.conf", () => {
  const word = fc.oneof(fc.constantFrom("\nsearch", "\noptions", "ndots:3", ".", "#"), fc.string());
  const isTriedOnce = (words: string[]) =>
    searchNames("a.b", words.join(" ")).filter((name) => name === "a.b").length === 1;
  fc.assert(fc.property(fc.array(word), isTriedOnce), { seed: 1 });
});

test("a short SRV name resolves through the search list", async () => {
  const encodeDnsName = (name: string) =>
    Buffer.from([...name.split(".").flatMap((label) => [label.length, ...Buffer.from(label)]), 0]);
  const server = createSocket("udp4", (query, from) => {
    const question = query.subarray(12, query.indexOf(0, 12) + 5);
    const nameExists = question
      .toString()
      .toLowerCase()
      .startsWith(encodeDnsName("_mc._tcp.cache.logs.svc.test").toString());
    const record = [0, 0, 0, 0, 0, 99, ...encodeDnsName("pod.test")];
    const header = [
      query[0]!,
      query[1]!,
      0x85,
      nameExists ? 0x80 : 0x83,
      0,
      1,
      0,
      Number(nameExists),
      0,
      0,
      0,
      0,
    ];
    const answer = nameExists
      ? [0xc0, 12, 0, 33, 0, 1, 0, 0, 0, 1, 0, record.length, ...record]
      : [];
    server.send(Buffer.from([...header, ...question, ...answer]), from.port, from.address);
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
