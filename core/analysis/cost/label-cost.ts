/** Finds the labels that multiply streams. */
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import { labelsKey } from "../../lib/labels/labels.ts";
import type { Labels } from "../../model/labels.ts";
import type { LabelCost } from "../../ports/analysis.ts";

/** Only the labels with the most values are examined, as each costs a pass over the streams. */
const MAX_EXAMINED = 16;

interface LabelUsage {
  readonly name: string;
  /** The index of the first stream with each value. */
  readonly firstStreams: Map<string, number>;
  /** A hash of which streams share a value. */
  partition: number;
}

export async function rankLabels(streams: readonly Labels[], pacer: Pacer): Promise<LabelCost[]> {
  const usages = new Map<string, LabelUsage>();
  for (const [index, labels] of streams.entries()) {
    if (index % 1024 === 0) await pacer.step();
    for (const [name, value] of labels) {
      const usage = usages.getOrInsertComputed(name, () => ({
        name,
        firstStreams: new Map(),
        partition: 1,
      }));
      const first = usage.firstStreams.getOrInsertComputed(value, () => index);
      usage.partition = Math.imul(Math.imul(usage.partition, 31) + index, 0x01000193) + first;
    }
  }
  // Removing only one of several equivalent labels would merge no streams.
  const groups = [
    ...Map.groupBy(
      [...usages.values()],
      ({ firstStreams, partition }) => `${firstStreams.size} ${partition}`,
    ).values(),
  ]
    .map((group) => ({ names: group.map(({ name }) => name), values: group[0]!.firstStreams.size }))
    .sort((a, b) => b.values - a.values);
  const costs: LabelCost[] = [];
  for (const { names, values } of groups.slice(0, MAX_EXAMINED)) {
    const remaining = new Set<string>();
    for (const [index, labels] of streams.entries()) {
      if (index % 1024 === 0) await pacer.step();
      remaining.add(labelsKey(labels.filter(([name]) => !names.includes(name))));
    }
    if (remaining.size < streams.length)
      costs.push({ names, values, streamsWithout: remaining.size });
  }
  return costs.sort((a, b) => a.streamsWithout - b.streamsWithout);
}
