/**
 * Hides the streams that a reader may not see. The reader's label policy lists the permitted
 * selectors. A querier learns of streams only from its sources and from tail subscriptions, so
 * hiding a stream here hides it from every kind of query.
 *
 * The filter runs in the querier, on the stream labels that a source returns. It does not rely on
 * ingesters or index gateways, which may be of another release. Aggregation pushdown, index segments
 * and their caches are reached only through the spans of the streams that pass.
 */
import { compileSelectors } from "../../lib/labels/label-policy.ts";
import { labelsKey, labelValue } from "../../lib/labels/labels.ts";
import type { StreamId } from "../../model/block.ts";
import type { LabelPolicy } from "../../model/label-policy.ts";
import {
  type LogSource,
  requireFullList,
  type Select,
  type StreamVolume,
} from "../../ports/log-source.ts";
import { sortByBytes } from "../../storage/tsdb/strings.ts";
import type { SubscribeToTail } from "./tail.ts";

/** Returns a view of the source in which only the streams that the policy permits exist. */
export function restrictSource(source: LogSource, policy: LabelPolicy): LogSource {
  async function series(select: Select): Promise<StreamId[]> {
    const restricted = restrictSelect(select, policy);
    return (await source.series(restricted)).filter(restricted.wants);
  }

  return {
    series,

    async streams(select, hints) {
      const restricted = restrictSelect(select, policy);
      const found = await source.streams(restricted, requireFullList(hints));
      return found.filter(({ stream }) => restricted.wants(stream));
    },

    // A remote source derives entry and chunk counts from totals over all matching streams. One
    // request per selector keeps hidden streams out of those totals.
    async volume(select) {
      const selectors = policy.get(select.tenant);
      if (selectors === undefined) return await source.volume(select);
      const isVisible = compileSelectors(selectors);
      const volumesByStream = new Map<string, StreamVolume>();
      for (const selector of selectors) {
        const matchers = [...select.matchers, ...selector];
        for (const volume of await source.volume({ ...select, matchers, sumsBy: undefined })) {
          const { labels } = volume.stream;
          if (isVisible(labels)) volumesByStream.set(labelsKey(labels), volume);
        }
      }
      return [...volumesByStream.values()];
    },

    // A source's lists of names and values do not tell which streams they come from, so both are
    // derived from the visible series.
    async labelNames(select) {
      return listLabelNames(await series(select));
    },

    async labelValues(select, name) {
      const values = new Set((await series(select)).map(({ labels }) => labelValue(labels, name)));
      values.delete("");
      return sortByBytes([...values]);
    },
  };
}

/** Returns the sorted names of all labels that the streams have. */
export function listLabelNames(streams: readonly StreamId[]): string[] {
  const names = new Set<string>();
  for (const { labels } of streams) {
    for (const [name] of labels) names.add(name);
  }
  return sortByBytes([...names]);
}

/** Adds the policy to a request's stream filter, `wants`, which a source may treat as a hint. */
function restrictSelect(select: Select, policy: LabelPolicy) {
  const selectors = policy.get(select.tenant);
  const isVisible = compileSelectors(selectors);
  const { wants = () => true } = select;
  // A single selector also narrows the index lookup, so that hidden streams cost nothing. It is not
  // sent alone, because Loki's ingesters reject a selector such as `{secret!="true"}`.
  const canNarrow = selectors?.length === 1 && select.matchers.length > 0;
  return {
    ...select,
    matchers: canNarrow ? [...select.matchers, ...selectors[0]!] : select.matchers,
    wants: (stream: StreamId) => isVisible(stream.labels) && wants(stream),
  };
}

/** Restricts live lines. Hidden lines are never buffered, so they are not reported as dropped. */
export function restrictTail(subscribe: SubscribeToTail, policy: LabelPolicy): SubscribeToTail {
  return (tenant, select) => {
    const isVisible = compileSelectors(policy.get(tenant));
    const subscription = subscribe(tenant, select);
    subscription.acceptOnly((stream) => isVisible(stream.labels));
    return subscription;
  };
}
