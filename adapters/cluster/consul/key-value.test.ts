/** Tests ring storage against real etcd and Consul servers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, skipIfMissing } from "../../../cmd/testing/external-programs.ts";
import { inFolder } from "../../../cmd/testing/process.ts";
import { etcdKeyValue } from "../../../core/cluster/ring/etcd.ts";
import { KvRingStore } from "../../../core/cluster/ring/kv-store.ts";
import { DEFAULT_LIFECYCLER, Lifecycler } from "../../../core/cluster/ring/lifecycler.ts";
import type { KeyValueStore } from "../../../core/ports/key-value.ts";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import type { Daemon } from "../../../scripts/integration/daemon.ts";
import { CONSUL, startConsul, startEtcd } from "../../../scripts/integration/etcd-consul.ts";
import { systemClock as clock } from "../../runtime/bun/clock.ts";
import { systemRandom as random } from "../../runtime/bun/random.ts";
import { GrpcDialer } from "../grpc/dialer.ts";
import { consulKeyValue } from "./consul.ts";

const key = "collectors/ring";
const timeoutMs = 60_000;
/**
 * A ring as Loki encodes it. Its only instance is `ingester-0`, with the tokens 1, 300 and 2^32 -
 * 1.
 */
const LOKI_RING = Buffer.from(
  "39500a370a0a696e6765737465722d3012290a0d31302e01027c313a393039351080e2cfaa06320801ac02ffffffff0f3a027a3140ffe1cfaa06",
  "hex",
);

/** Checks the behaviour that both stores must have. Stops the daemon as part of the test. */
async function checkRingStore(server: KeyValueStore, daemon: Daemon): Promise<void> {
  const controller = new AbortController();
  const deps = { clock, random, logger: NOOP_LOGGER };
  const open = () => new KvRingStore({ server, signal: controller.signal, ...deps });
  try {
    // Version 0 means that the key does not exist, so only the first of the two swaps succeeds.
    assert.equal((await server.get(key)).version, 0n);
    assert.equal(await server.swap(key, { bytes: LOKI_RING, version: 0n }), true);
    assert.equal(await server.swap(key, { bytes: LOKI_RING, version: 0n }), false);
    const watcher = open();
    const expectInstances = (ids: string) =>
      eventually(async () => assert.equal([...watcher.read(key).keys()].sort().join(), ids));
    const settings = { ...DEFAULT_LIFECYCLER, heartbeatPeriodMs: 0 };
    const lifecyclers = [..."abcd"].map(
      (id) =>
        new Lifecycler({
          store: open(),
          key,
          self: { id, address: id, zone: "" },
          settings,
          ...deps,
        }),
    );
    // Four instances join at once, and then `b` leaves. Loki's instance must stay intact.
    await Promise.all(lifecyclers.map((lifecycler) => lifecycler.join()));
    await lifecyclers[1]!.leave();
    await expectInstances("a,c,d,ingester-0");
    assert.deepEqual(watcher.read(key).get("ingester-0")?.tokens, [1, 300, 4_294_967_295]);
    // With the server down, updates fail, but reads still return the last known ring.
    await daemon.stop();
    await assert.rejects(
      watcher.update(key, () => new Map()),
      { name: "Unavailable" },
    );
    await expectInstances("a,c,d,ingester-0");
  } finally {
    controller.abort();
    await daemon.stop();
  }
}

test("Consul stores a ring under concurrent updates", { skip: skipIfMissing(CONSUL) }, async () => {
  const consul = await startConsul();
  await checkRingStore(
    consulKeyValue({ host: consul.address, token: "", timeoutMs, isConsistent: true }),
    consul,
  );
});

test("etcd stores a ring with password authentication and one closed endpoint", {
  skip: skipIfMissing("etcd"),
}, async () => {
  await inFolder(async (folder) => {
    const etcd = await startEtcd(folder);
    const user = { name: "root", password: "secret" };
    const dialer = new GrpcDialer({ maxReceiveBytes: 1 << 20, maxSendBytes: 1 << 20 });
    const peers = [dialer.connect(etcd.address), dialer.connect(etcd.address)] as const;
    // Credentials are harmless while authentication is off.
    assert.equal((await etcdKeyValue({ peers, ...user, timeoutMs }).get(key)).version, 0n);
    // Create the root user and turn authentication on, through etcd's HTTP API.
    const steps = { "user/add": user, "user/grant": { user: "root", role: "root" }, enable: {} };
    for (const [path, body] of Object.entries(steps))
      await fetch(`http://${etcd.address}/v3/auth/${path}`, {
        method: "POST",
        body: JSON.stringify(body),
      });
    const unauthorized = etcdKeyValue({ peers, ...user, password: "wrong", timeoutMs });
    await assert.rejects(unauthorized.get(key), /etcd: .*invalid user ID or password/);
    // Whichever endpoint is tried first, the error must report the password, not the closed
    // connection.
    peers[0].close();
    for (const _ of peers)
      await assert.rejects(unauthorized.get(key), /invalid user ID or password/);
    await checkRingStore(etcdKeyValue({ peers, ...user, timeoutMs }), etcd);
    peers[1].close();
  });
});
