/**
 * Formats metrics as Prometheus text 0.0.4 or OpenMetrics 1.0.0. They differ in counter names, in
 * bucket bounds, and in the EOF marker of OpenMetrics.
 */
import type { Kind } from "./metric-family.ts";

export type Format = "text" | "openmetrics";

export interface Family {
  readonly kind: Kind;
  readonly help: string;
  /**
   * The series, keyed by their formatted labels, such as `{a="b"}`. The key is "" for a series
   * without labels.
   */
  readonly series: Map<string, Series>;
}

export interface Series {
  /** The tenant that its labels name, if any. */
  readonly tenant?: string | undefined;
  /** The value of a counter or gauge, or the sum of a histogram. */
  value: number;
  readonly histogram?: Histogram;
}

export interface Histogram {
  readonly bounds: readonly number[];
  /** The non-cumulative count of each bucket. The last element is the +Inf bucket. */
  readonly counts: Float64Array;
  count: number;
}

const CONTENT_TYPES: Readonly<Record<Format, string>> = {
  text: "text/plain; version=0.0.4; charset=utf-8",
  openmetrics: "application/openmetrics-text; version=1.0.0; charset=utf-8",
};

export function metricsContentType(format: Format): string {
  return CONTENT_TYPES[format];
}

/** Selects the format that an Accept header prefers; Prometheus text by default. */
export function negotiateFormat(accept: string): Format {
  let best: { format: Format; weight: number } = { format: "text", weight: 0 };
  for (const item of accept.split(",")) {
    const [type = "", ...parameters] = item.split(";").map((part) => part.trim().toLowerCase());
    const getParameter = (name: string) =>
      parameters.find((parameter) => parameter.startsWith(`${name}=`))?.slice(name.length + 1);
    const format = parseMediaType(type, getParameter("version"));
    const weight = Number.parseFloat(getParameter("q") ?? "1");
    // On a tie the first wins.
    if (format !== undefined && weight > best.weight) best = { format, weight };
  }
  return best.format;
}

function parseMediaType(type: string, version: string | undefined): Format | undefined {
  if (type === "application/openmetrics-text") {
    return version === undefined || version === "1.0.0" ? "openmetrics" : undefined;
  }
  return type === "text/plain" || type === "text/*" || type === "*/*" ? "text" : undefined;
}

/** Omits the series of the tenants that `showsTenant` rejects. */
export function printFamilies(
  families: ReadonlyMap<string, Family>,
  format: Format,
  showsTenant = (_tenant: string) => true,
): string {
  const names = [...families.keys()].sort();
  const texts = names.map((name) => printFamily(name, families.get(name)!, format, showsTenant));
  return texts.join("") + (format === "openmetrics" ? "# EOF\n" : "");
}

function printFamily(
  name: string,
  family: Family,
  format: Format,
  showsTenant: (tenant: string) => boolean,
): string {
  const { kind, help, series } = family;
  const [familyName, type] = format === "text" ? [name, kind] : openMetricsName(name, kind);
  let text = help === "" ? "" : `# HELP ${familyName} ${help}\n`;
  text += `# TYPE ${familyName} ${type}\n`;
  for (const [labels, { tenant, value, histogram }] of series) {
    if (tenant !== undefined && !showsTenant(tenant)) continue;
    if (histogram === undefined) text += `${name}${labels} ${printNumber(value)}\n`;
    else text += printHistogram(name, labels, { sum: value, histogram, format });
  }
  return text;
}

/**
 * Returns a family's name and type in OpenMetrics. There, the counter `a_total` belongs to the
 * family `a`, and the suffix is mandatory. Some of Loki's counters lack it. They keep their names,
 * which dashboards use, and get the type `unknown`.
 */
function openMetricsName(name: string, kind: Kind): readonly [name: string, type: string] {
  if (kind !== "counter") return [name, kind];
  return name.endsWith("_total") ? [name.slice(0, -"_total".length), kind] : [name, "unknown"];
}

interface PrintedHistogram {
  readonly sum: number;
  readonly histogram: Histogram;
  readonly format: Format;
}

function printHistogram(
  name: string,
  labels: string,
  { sum, histogram, format }: PrintedHistogram,
): string {
  const { bounds, counts, count } = histogram;
  // Reopen the label set, so that `le` can be appended.
  const labelPrefix = labels === "" ? "{" : `${labels.slice(0, -1)},`;
  const printBound = format === "text" ? printNumber : printFloat;
  let text = "";
  let cumulative = 0;
  for (const [index, bound] of bounds.entries()) {
    cumulative += counts[index]!;
    text += `${name}_bucket${labelPrefix}le="${printBound(bound)}"} ${cumulative}\n`;
  }
  text += `${name}_bucket${labelPrefix}le="+Inf"} ${count}\n`;
  return `${text}${name}_sum${labels} ${printNumber(sum)}\n${name}_count${labels} ${count}\n`;
}

/** In the canonical form of OpenMetrics, an integral float still has a decimal point. */
function printFloat(value: number): string {
  const text = printNumber(value);
  return /^-?\d+$/.test(text) ? `${text}.0` : text;
}

function printNumber(value: number): string {
  if (value === Number.POSITIVE_INFINITY) return "+Inf";
  if (value === Number.NEGATIVE_INFINITY) return "-Inf";
  return String(value);
}
