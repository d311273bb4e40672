/** Formats sizes, counts and percentages for display. */

const UNITS = ["B", "kB", "MB", "GB", "TB", "PB"];

/** `812 B`, `3.8 MB`, `42 GB` */
export function formatBytes(bytes: number): string {
  let size = bytes;
  let unit = 0;
  while (size >= 999.5 && unit < UNITS.length - 1) [size, unit] = [size / 1000, unit + 1];
  const text = unit === 0 || size >= 99.95 ? Math.round(size) : Number(size.toPrecision(2));
  return `${text} ${UNITS[unit]}`;
}

const COUNTS = new Intl.NumberFormat("en-US");

/** `1,204` */
export function formatCount(count: number): string {
  return COUNTS.format(count);
}

/** `1 line`, `1,204 lines` */
export function pluralize(count: number, singular: string, plural = `${singular}s`): string {
  return `${formatCount(count)} ${count === 1 ? singular : plural}`;
}

export function formatPercent(share: number): string {
  const percent = 100 * share;
  return percent > 0 && percent < 1 ? "<1%" : `${Math.round(percent)}%`;
}

/** `1.2K` */
export const formatCompact = new Intl.NumberFormat("en-US", { notation: "compact" }).format;
