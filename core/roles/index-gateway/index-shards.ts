/** Parts of the streams that weigh about as much as asked, in the order of their fingerprints: Loki 3.x's bounded shards. */
import type { StreamVolume } from "../../ports/log-source.ts";

interface Shard {
  /** Both inclusive. */
  readonly bounds: { readonly min: bigint; readonly max: bigint };
  readonly stats: {
    readonly streams: number;
    readonly chunks: number;
    readonly bytes: number;
    readonly entries: number;
  };
}

const LAST = 2n ** 64n - 1n;

/** A stream joins those before it unless that takes their weight further from the target. Together they cover everything. */
export function shardsByWeight(volumes: readonly StreamVolume[], targetBytes: number): Shard[] {
  const inOrder = volumes.toSorted((a, b) =>
    a.stream.fingerprint < b.stream.fingerprint ? -1 : 1,
  );
  const groups: StreamVolume[][] = [];
  let bytes = 0;
  for (const volume of inOrder) {
    const group = groups.at(-1);
    const fits = Math.abs(bytes + volume.bytes - targetBytes) <= Math.abs(bytes - targetBytes);
    if (group !== undefined && fits) {
      group.push(volume);
      bytes += volume.bytes;
    } else {
      groups.push([volume]);
      bytes = volume.bytes;
    }
  }
  if (groups.length === 0) groups.push([]);
  return groups.map((group, index) => {
    const min = index === 0 ? 0n : group[0]!.stream.fingerprint;
    const next = groups[index + 1];
    const sum = (name: "chunks" | "bytes" | "entries") =>
      group.reduce((total, volume) => total + volume[name], 0);
    const [chunks, weight, entries] = [sum("chunks"), sum("bytes"), sum("entries")];
    return {
      bounds: { min, max: next === undefined ? LAST : next[0]!.stream.fingerprint - 1n },
      stats: { streams: group.length, chunks, bytes: weight, entries },
    };
  });
}
