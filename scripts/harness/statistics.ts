/** Summary statistics for benchmark measurements. */

export function quantile(values: readonly number[], fraction: number): number {
  const index = Math.min(values.length - 1, Math.floor(fraction * values.length));
  return values.toSorted((a, b) => a - b)[index] ?? Number.NaN;
}

export function median(values: readonly number[]): number {
  return quantile(values, 0.5);
}

/** Values below 1 are treated as 1, because a single zero would make the mean zero. */
export function geometricMean(values: readonly number[]): number {
  return Math.exp(mean(values.map((value) => Math.log(Math.max(value, 1)))));
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

export function mean(values: readonly number[]): number {
  return sum(values) / values.length;
}
