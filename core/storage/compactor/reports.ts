/** Adds up the reports of a pass's steps over tables and locations. */

/** A report that has only counts and lists. */
export type Summable<Report> = Record<keyof Report, number | readonly unknown[]>;

export function sumReports<Report extends Summable<Report>>(a: Report, b: Report): Report {
  const sum: Summable<Report> = { ...a };
  for (const name of Object.keys(a) as (keyof Report)[]) {
    const value = sum[name];
    sum[name] = typeof value === "number" ? value + Number(b[name]) : value.concat(b[name]);
  }
  return sum as Report;
}
