/**
 * The metrics registry behind `/metrics`. A family is all the series that share a metric name, one
 * per label set. Families and series are created on first use, which also fixes the family's type.
 */
import { escapeLabelValue } from "../../lib/text/escape-label-value.ts";
import type { Meter } from "../../ports/meter.ts";
import { type Family, type Format, printFamilies, type Series } from "./exposition.ts";
import { getBuckets } from "./metric-buckets.ts";
import type { FamilyInfo, Kind, MetricLabels } from "./metric-family.ts";

/** The limit on series per family, which bounds memory. Further series are dropped and counted. */
const MAX_SERIES_PER_FAMILY = 20_000;

const DROPPED_SERIES_METRIC = "lokits_metrics_series_dropped_total";

/**
 * A tree that finds a series by the names and values of its labels, one level for each. Printing
 * and hashing the labels instead would be most of the cost of recording a value.
 */
interface SeriesNode {
  series: Series | undefined;
  children: Map<string, SeriesNode> | undefined;
  /** The child that was found last, and its key. Consecutive requests mostly need the same one. */
  lastKey: string;
  lastChild: SeriesNode | undefined;
}

export class Metrics implements Meter {
  readonly #families = new Map<string, Family>();
  /** The first level of the tree is the metric name. */
  readonly #seriesTree = createNode();
  readonly #collectors: ((meter: Meter) => void)[] = [];
  readonly #definitions: ReadonlyMap<string, FamilyInfo>;

  /** `definitions` gives help texts, and the series that exist from startup. */
  constructor(definitions: ReadonlyMap<string, FamilyInfo> = new Map()) {
    this.#definitions = definitions;
    for (const [name, { kind, initial }] of definitions) {
      // Creating a series is enough to export it as zero.
      for (const labels of initial) this.#getOrCreateSeries(name, kind, labels);
    }
  }

  count(name: string, increment: number, labels?: MetricLabels): void {
    const series = this.#getOrCreateSeries(name, "counter", labels);
    if (series !== undefined) series.value += increment;
  }

  gauge(name: string, value: number, labels?: MetricLabels): void {
    const series = this.#getOrCreateSeries(name, "gauge", labels);
    if (series !== undefined) series.value = value;
  }

  observe(name: string, value: number, labels?: MetricLabels, times = 1): void {
    const series = this.#getOrCreateSeries(name, "histogram", labels);
    if (series?.histogram === undefined) return;
    const { bounds, counts } = series.histogram;
    let bucket = 0;
    while (bucket < bounds.length && value > bounds[bucket]!) bucket++;
    counts[bucket]! += times;
    series.histogram.count += times;
    series.value += value * times;
  }

  /** Drops all series of a family, for gauges whose label values can go away. */
  reset(name: string): void {
    this.#families.delete(name);
    this.#seriesTree.children?.delete(name);
  }

  /** Calls `collector` before each print, for gauges that are sampled, such as memory in use. */
  onPrint(collector: (meter: Meter) => void): void {
    this.#collectors.push(collector);
  }

  print(format: Format = "text", showsTenant?: (tenant: string) => boolean): string {
    for (const collector of this.#collectors) collector(this);
    return printFamilies(this.#families, format, showsTenant);
  }

  #getOrCreateSeries(name: string, kind: Kind, labels: MetricLabels = {}): Series | undefined {
    let node = this.#seriesTree.children?.get(name);
    for (const label in labels) node = findChild(findChild(node, label), labels[label]!);
    return node?.series ?? this.#createSeries(name, kind, labels);
  }

  #createSeries(name: string, kind: Kind, labels: MetricLabels): Series | undefined {
    const family = this.#families.getOrInsertComputed(name, () => {
      // A registry without any definitions prints no help texts.
      const help =
        this.#definitions.get(name)?.help ?? (this.#definitions.size > 0 ? defaultHelp(name) : "");
      return { kind, help, series: new Map() };
    });
    if (family.series.size >= MAX_SERIES_PER_FAMILY) {
      if (name !== DROPPED_SERIES_METRIC) this.count(DROPPED_SERIES_METRIC, 1, { metric: name });
      return undefined;
    }
    let node = this.#seriesTree;
    for (const key of [name, ...Object.entries(labels).flat()]) {
      node.children ??= new Map();
      node = node.children.getOrInsertComputed(key, createNode);
    }
    node.series = newSeries(name, family.kind, labels);
    family.series.set(printLabels(labels), node.series);
    return node.series;
  }
}

function createNode(): SeriesNode {
  return { series: undefined, children: undefined, lastKey: "", lastChild: undefined };
}

function findChild(node: SeriesNode | undefined, key: string): SeriesNode | undefined {
  if (node === undefined) return undefined;
  if (node.lastChild === undefined || node.lastKey !== key) {
    node.lastKey = key;
    node.lastChild = node.children?.get(key);
  }
  return node.lastChild;
}

/** Derives a help text from the name: `a_lines_total` becomes "a lines." */
function defaultHelp(name: string): string {
  return `${name.replace(/_total$/, "").replaceAll("_", " ")}.`;
}

function newSeries(name: string, kind: Kind, labels: MetricLabels): Series {
  // Loki's metrics use both names.
  const tenant = labels["tenant"] ?? labels["user"];
  if (kind !== "histogram") return { tenant, value: 0 };
  const bounds = getBuckets(name);
  // The extra bucket is `+Inf`.
  const counts = new Float64Array(bounds.length + 1);
  return { tenant, value: 0, histogram: { bounds, counts, count: 0 } };
}

function printLabels(labels: MetricLabels): string {
  let text = "";
  for (const name in labels) {
    text += `${text === "" ? "{" : ","}${name}="${escapeLabelValue(labels[name]!)}"`;
  }
  return text === "" ? "" : `${text}}`;
}
