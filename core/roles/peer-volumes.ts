/** What the streams of a peer weigh: Loki's ingesters and index gateways tell it in the same messages. */
import type { Select, StreamVolume } from "../ports/log-source.ts";
import type { CallOptions, RpcPeer } from "../ports/rpc.ts";
import { ask } from "../rpc/call.ts";
import type { INDEX_GATEWAY, QUERIER } from "../rpc/methods.ts";
import { boundsOf, selectorOf } from "./asked-of-peers.ts";
import type { KnownStreams } from "./ingester-client/known-streams.ts";

type Methods =
  | Pick<typeof QUERIER, "volume" | "stats">
  | Pick<typeof INDEX_GATEWAY, "volume" | "stats">;

/** As many as there are. */
const STREAMS_MAX = 1_000_000;

/** Peers tell the bytes of each stream, but entries and chunks only of all together, so those are shares. */
export async function volumesOf(
  peer: RpcPeer,
  methods: Methods,
  asked: {
    readonly select: Select;
    /** All names that the streams have: a volume has the labels that its selector names. */
    readonly names: readonly string[];
    readonly known: KnownStreams;
    readonly options: CallOptions;
  },
): Promise<StreamVolume[]> {
  const { select, names, known, options } = asked;
  const bounds = { ...boundsOf(select), matchers: selectorOf(select) };
  const any = names.map((name) => ({ name, op: "=~", value: ".*" }) as const);
  const matchers = selectorOf({ matchers: [...select.matchers, ...any] });
  const each = { ...bounds, matchers, limit: STREAMS_MAX, aggregateBy: "series" };
  const [{ volumes }, total] = await Promise.all([
    ask(peer, methods.volume, each, options),
    ask(peer, methods.stats, bounds, options),
  ]);
  return volumes.map((found) => {
    const { name, volume: bytes } = found!;
    const share = total.bytes > 0 ? bytes / total.bytes : 0;
    const [entries, chunks] = [total.entries * share, total.chunks * share];
    return { stream: known.named(name), chunks, entries, bytes };
  });
}
