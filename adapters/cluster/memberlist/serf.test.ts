/**
 * Tests that our gossip interoperates with HashiCorp's memberlist, the library that Loki uses. The
 * peer is serf, a small program built on that library.
 */
import assert from "node:assert/strict";
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { skipIfMissing } from "../../../cmd/testing/external-programs.ts";
import { Envelope } from "../../../core/cluster/memberlist/envelope.ts";
import { Keyring } from "../../../core/cluster/memberlist/keyring.ts";
import { GossipMember } from "../../../core/cluster/memberlist/member.ts";
import { MESSAGE_TYPE } from "../../../core/cluster/memberlist/messages.ts";
import { writeMsgpack } from "../../../core/cluster/memberlist/msgpack.ts";
import { LAN_GOSSIP_SETTINGS } from "../../../core/cluster/memberlist/settings.ts";
import { utf8 } from "../../../core/lib/bytes/text.ts";
import { ByteWriter } from "../../../core/lib/bytes/writer.ts";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { NOOP_METER } from "../../../core/ports/meter.ts";
import { freePorts } from "../../../scripts/integration/free-port.ts";
import { systemClock } from "../../runtime/bun/clock.ts";
import { systemRandom } from "../../runtime/bun/random.ts";
import { openUdpTransport } from "./testing/udp.ts";

const host = "127.0.0.1";
const skip = skipIfMissing("serf");
/**
 * A broadcast is sent to only a few random members, including dead ones, so a member can miss it.
 * Frequent full state syncs let that member catch up quickly.
 */
const SETTINGS = { ...LAN_GOSSIP_SETTINGS, syncIntervalMs: 2000, gossipToDeadMs: 300_000 };
const run = promisify(execFile);

/** The serf processes started so far. They are killed when the test ends, even if it fails. */
const startedAgents: Serf[] = [];

class Serf {
  readonly address: string;
  readonly #rpcFlag: string;
  readonly #process: ChildProcess;

  private constructor(name: string, ports: readonly [number, number], key: Uint8Array | undefined) {
    this.address = `${host}:${ports[0]}`;
    this.#rpcFlag = `-rpc-addr=${host}:${ports[1]}`;
    const encrypt = key === undefined ? [] : [`-encrypt=${(key).toBase64()}`];
    const nodeFlags = [`-node=${name}`, `-bind=${this.address}`];
    const args = ["agent", ...nodeFlags, this.#rpcFlag, ...encrypt];
    this.#process = spawn("serf", args, { stdio: "ignore" });
  }

  static async start(name: string, key: Uint8Array | undefined): Promise<Serf> {
    const port = await freePorts(2);
    const serf = new Serf(name, [port, port + 1], key);
    startedAgents.push(serf);
    await waitFor("serf runs", () =>
      serf.members().then(
        () => true,
        () => false,
      ),
    );
    return serf;
  }

  /** Returns `name state tags` for each member, dropping the address in serf's second column. */
  async members(): Promise<readonly string[]> {
    const { stdout } = await run("serf", ["members", this.#rpcFlag]);
    return stdout
      .trim()
      .split("\n")
      .map((line) => line.split(/\s+/).toSpliced(1, 1).join(" ").trim());
  }

  async runCommand(...args: readonly string[]): Promise<void> {
    await run("serf", [args[0]!, this.#rpcFlag, ...args.slice(1)]);
  }

  kill(): void {
    this.#process.kill("SIGKILL");
  }
}

async function waitFor(what: string, condition: () => Promise<boolean> | boolean): Promise<void> {
  for (let left = 400; !(await condition()); left--) {
    assert.ok(left > 0, `never: ${what}`);
    await systemClock.sleep(200);
  }
}

async function startMember(
  name: string,
  key: Uint8Array<ArrayBuffer> | undefined,
): Promise<GossipMember> {
  const transport = await openUdpTransport({ host, port: 0, dialTimeoutMs: 10_000 });
  const keyring = key && (await Keyring.fromKeys([key], systemRandom));
  // Serf accepts only members that advertise its protocol versions. These are the minimum, maximum
  // and current version of memberlist's protocol, and then of serf's.
  const versions = [1, 5, 2, 2, 5, 4] as const;
  return new GossipMember({
    self: { name, address: transport.address, meta: encodeTags("role=one"), versions },
    settings: SETTINGS,
    envelope: new Envelope({ label: "", keyring }),
    compress: true,
    transport,
    application: { localState: () => new Uint8Array(), merge: () => {}, handleMessage: () => {} },
    streamTimeoutMs: 10_000,
    clock: systemClock,
    random: systemRandom,
    logger: NOOP_LOGGER,
    meter: NOOP_METER,
  });
}

/** Encodes one `name=value` tag in serf's format: the magic byte 255, then a MessagePack map. */
function encodeTags(text: string): Uint8Array {
  const out = new ByteWriter();
  out.u8(255);
  writeMsgpack(out, Object.fromEntries([text.split("=")]));
  return out.take();
}

/** Encodes serf's leave intent. Without it, serf marks a leaving member as failed. */
function leaveIntent(name: string, lamportTime: number): Uint8Array {
  const out = new ByteWriter();
  out.u8(MESSAGE_TYPE.user);
  // Serf's message type 0 is a leave intent.
  out.u8(0);
  // Serf ignores an intent unless its Lamport time is later than the member's last status change.
  writeMsgpack(out, { LTime: lamportTime, Node: name, Prune: false });
  return out.take();
}

test("serf and lokits see each other join, change, leave and die, with and without encryption", {
  skip,
}, async () => {
  try {
    // Wait for both runs, or one could start a serf process after the cleanup.
    const results = await Promise.allSettled(
      [undefined, utf8("0123456789abcdef")].map(runScenario),
    );
    for (const result of results) if (result.status === "rejected") throw result.reason;
  } finally {
    for (const serf of startedAgents) serf.kill();
  }
});

async function runScenario(key: Uint8Array<ArrayBuffer> | undefined): Promise<void> {
  const serf = await Serf.start("serf", key);
  const ours = await startMember("ours", key);
  const other = await startMember("other", key);
  const serfLists = (line: string) => async () => (await serf.members()).includes(line);
  const sees = (member: GossipMember, name: string, state: string) => () =>
    member.nodes().some((node) => node.name === name && node.state === state);

  // `join` returns the number of members that it reached.
  assert.equal(await ours.join([serf.address]), 1);
  assert.equal(await other.join([serf.address]), 1);
  await waitFor("serf sees member 'ours' join", serfLists("ours alive role=one"));
  await waitFor("serf sees member 'other' join", serfLists("other alive role=one"));
  await waitFor("ours sees serf", sees(ours, "serf", "alive"));
  await waitFor("member 'ours' sees member 'other' join", sees(ours, "other", "alive"));

  ours.setMeta(encodeTags("role=two"));
  await waitFor("serf sees ours change", serfLists("ours alive role=two"));
  await serf.runCommand("tags", "-set", "color=red");
  const seesTags = () =>
    ours.nodes().some(({ name, meta }) => name === "serf" && Buffer.from(meta).includes("red"));
  await waitFor("ours sees serf change", seesTags);

  const second = await Serf.start("second", key);
  await second.runCommand("join", serf.address);
  await waitFor("member 'other' sees the second serf agent join", sees(other, "second", "alive"));
  await second.runCommand("leave");
  await waitFor("member 'other' sees the second serf agent leave", sees(other, "second", "left"));

  // A member that stops without leaving looks as if it had crashed.
  await ours.stop();
  await waitFor("serf sees ours die", serfLists("ours failed role=two"));
  await waitFor("the other sees ours die", sees(other, "ours", "dead"));

  // The intent is sent again on every poll, because serf can miss a broadcast. Each has a later time,
  // because serf forgets an intent if it takes a slow member for dead and then sees it return.
  let lamportTime = 100;
  await waitFor("serf hears that the other wants to leave", () => {
    other.broadcast({ subject: "leave", bytes: leaveIntent("other", lamportTime++) });
    return serfLists("other leaving role=one")();
  });
  await other.leave(5000);
  await waitFor("serf sees the other leave", serfLists("other left role=one"));
  await other.stop();

  const last = await startMember("last", key);
  assert.equal(await last.join([serf.address]), 1);
  serf.kill();
  await waitFor("member 'last' sees serf die", sees(last, "serf", "dead"));
  await last.stop();
}
