/**
 * `lokits ring --join HOST`: prints the rings of a lokits or Loki cluster as one member sees them.
 */
import { readFile } from "node:fs/promises";
import { type ArgsDef, defineCommand } from "citty";
import { systemResolver } from "../../../adapters/cluster/dns/resolver.ts";
import { openTcpTransport } from "../../../adapters/cluster/memberlist/tcp.ts";
import { Envelope } from "../../../core/cluster/memberlist/envelope.ts";
import { Keyring } from "../../../core/cluster/memberlist/keyring.ts";
import { toDialAddress } from "../../../core/cluster/memberlist/peer-address.ts";
import type { PushPull } from "../../../core/cluster/memberlist/push-pull.ts";
import { fetchMemberState } from "../../../core/cluster/memberlist/stream-exchange.ts";
import { GossipRingStore } from "../../../core/cluster/ring/gossip-store.ts";
import { computeOwnership } from "../../../core/cluster/ring/ownership.ts";
import { ClusterSecret } from "../../../core/cluster/rpc/cluster-secret.ts";
import { findMembers } from "../../../core/lib/net/discovery.ts";
import type { RingInstance } from "../../../core/ports/ring.ts";
import { runtime } from "../../platform/runtime.ts";
import { parseFlags, UsageError } from "../../terminal/flags.ts";
import { print } from "../../terminal/output.ts";
import { formatTextTable } from "../../terminal/text-table.ts";

const args: ArgsDef = {
  join: {
    type: "string",
    description: "A member of the cluster, in any form that memberlist.join_members takes",
    valueHint: "HOST[:PORT]",
  },
  label: { type: "string", description: "The cluster's memberlist.cluster_label" },
  "secret-file": {
    type: "string",
    description: "The cluster's secret; default: $LOKITS_CLUSTER_AUTH_SECRET",
    valueHint: "FILE",
  },
  json: { type: "boolean", description: "Print JSON, including tokens" },
};

export const command = defineCommand({
  meta: {
    name: "ring",
    description: `List the members of a lokits or Loki cluster

It reads the gossip state from one member without joining the cluster.

Examples:
  lokits ring --join loki-memberlist
  lokits ring --join 10.0.0.1:7946 --label prod --json`,
  },
  args,
  run: ({ rawArgs }) => ring(rawArgs),
});

/** The default gossip port of memberlist. */
const DEFAULT_PORT = 7946;
const TIMEOUT_MS = 10_000;

async function ring(rawArgs: readonly string[]): Promise<number> {
  const flags = parseFlags(rawArgs, args);
  const [seed, extra] = [flags.text("join") ?? [], flags.positionals].flat();
  if (extra !== undefined) throw new UsageError(`unexpected ${extra}`);
  if (seed === undefined) throw new UsageError("--join HOST is required: a member of the cluster");
  const keyring = await readKeyring(flags.text("secret-file"));
  // "send" mode encrypts the request but tolerates a plaintext response, which a member with
  // `cluster_auth.mode: accept` sends.
  const envelope = new Envelope({ label: flags.text("label") ?? "", keyring, mode: () => "send" });
  const remoteState = await fetchState(
    await findMembers(seed, systemResolver, DEFAULT_PORT),
    envelope,
  );
  const rings = GossipRingStore.fromState(remoteState.userState, runtime.clock);
  const ringList = rings.keys().map((key) => [key, [...rings.read(key).values()]] as const);
  await print(
    flags.isEnabled("json")
      ? [formatJson(remoteState, ringList)]
      : formatText(remoteState, ringList),
  );
  return 0;
}

async function readKeyring(
  file = process.env["LOKITS_CLUSTER_AUTH_SECRET_FILE"],
): Promise<Keyring | undefined> {
  const text = file
    ? await readFile(file, "utf8")
    : process.env["LOKITS_CLUSTER_AUTH_SECRET"] || undefined;
  if (text === undefined) return undefined;
  return await Keyring.fromKeys(
    new ClusterSecret(text, runtime.clock).gossipKeys(),
    runtime.random,
  );
}

/** Returns the state of the first member that responds, or throws the last error. */
async function fetchState(addresses: readonly string[], envelope: Envelope): Promise<PushPull> {
  const timeouts = { dialTimeoutMs: TIMEOUT_MS, writeTimeoutMs: TIMEOUT_MS };
  // Without bind addresses, the transport is only a client.
  const transport = await openTcpTransport({ hosts: [], port: 0, ...timeouts });
  let failure: unknown;
  for (const address of addresses) {
    try {
      return await fetchMemberState(transport, address, {
        envelope,
        compress: true,
        clock: runtime.clock,
      });
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}

type RingList = readonly (readonly [key: string, instances: readonly RingInstance[]])[];

function formatText({ nodes }: PushPull, ringList: RingList): string[] {
  const lines: string[] = [];
  for (const [key, instances] of ringList) {
    const ownership = computeOwnership(instances);
    const rows = instances
      .map((instance, index) => [
        instance.id,
        instance.state,
        instance.address,
        instance.zone,
        String(instance.tokens.length),
        `${(100 * ownership[index]!).toFixed(1)}%`,
        `${Math.round(runtime.clock.nowMs() / 1000 - instance.heartbeatSeconds)}s`,
      ])
      .sort((a, b) => (a[0]! < b[0]! ? -1 : 1));
    // A leading space right-aligns the column.
    const titles = ["INSTANCE", "STATE", "ADDRESS", "ZONE", " TOKENS", " OWNS", " HEARTBEAT"];
    lines.push(key, ...formatTextTable(titles, rows), "");
  }
  const members = nodes
    .map(({ name, state, address }) => [name, state, toDialAddress(address)])
    .sort();
  return [...lines, "memberlist", ...formatTextTable(["MEMBER", "STATE", "ADDRESS"], members)];
}

function formatJson({ nodes }: PushPull, ringList: RingList): string {
  const members = nodes.map(({ name, state, address }) => ({
    name,
    state,
    address: toDialAddress(address),
  }));
  return JSON.stringify({ rings: Object.fromEntries(ringList), members });
}
