/** Formats the last screen of `lokits compare`: what was proven, what changed and what was not tried. */
import type { Comparison } from "./compare-query.ts";
import type { Owner } from "./compared-query.ts";
import type { Outcome } from "./comparison-run.ts";
import { formatTotals } from "./report.ts";

/** From worst to best. A panel or rule gets the worst grade of its queries. */
const GRADES = ["changed", "failed", "not tried", "empty", "proven"] as const;
type Grade = (typeof GRADES)[number];

const TITLES: Record<Owner["kind"], string> = {
  panel: "Panels",
  rule: "Rules",
  "logged query": "Logged queries",
};
/** Each entry takes two lines, and the whole summary at most 24. */
const MAX_ENTRIES = 7;
const WIDTH = 80;

type Entry = readonly [heading: string, detail: string];

export function formatSummary(outcomes: readonly Outcome[]): string[] {
  const results = outcomes
    .filter(({ query }) => !query.isForeign)
    .map(({ query: { owner, source }, comparison, original = comparison }) => ({
      ...original,
      source,
      owner,
      grade: getGrade(original),
    }));
  const shares = Object.entries(TITLES).flatMap(([kind, title]) => {
    const owned = results.filter(({ owner }) => owner?.kind === kind);
    const grades = [...Map.groupBy(owned, ({ owner }) => owner).values()].map(
      (queries) => GRADES.find((worst) => queries.some(({ grade }) => grade === worst))!,
    );
    return grades.length > 0 ? [formatShare(title, grades)] : [];
  });
  const changes = ["different", "documented"]
    .flatMap((wanted) => results.filter(({ status }) => status === wanted))
    .map((result): Entry => [`${result.status}  ${cutStart(result.source, 66)}`, describe(result)]);
  const gaps = (["failed", "not tried", "empty"] as const).flatMap((wanted) => {
    const graded = results.filter(({ grade }) => grade === wanted);
    return [...Map.groupBy(graded, getCause).values()]
      .sort((a, b) => b.length - a.length)
      .map(({ 0: first, length }): Entry => {
        const heading = `${length} ${wanted}${length > 1 ? ", such as" : ":"} `;
        return [heading + cutStart(first!.source, WIDTH - 2 - heading.length), first!.reason ?? ""];
      });
  });
  const changeCount = Math.min(changes.length, Math.max(4, MAX_ENTRIES - gaps.length));
  const repeats = outcomes.filter(({ original }) => original).length;
  const foreign = outcomes.length - results.length;
  return [
    ...shares,
    ...formatSection("Changed queries", changes, changeCount),
    ...formatSection("Not proven, by cause", gaps, MAX_ENTRIES - changeCount),
    ...(repeats + foreign > 0
      ? [`Also skipped: ${repeats} repeated, and ${foreign} of other data sources.`]
      : []),
    ...formatTotals(outcomes.map(({ comparison }) => comparison)).split("\n"),
  ];
}

function getGrade({ status, entries }: Comparison): Grade {
  if (status === "equal") return entries ? "proven" : "empty";
  if (status === "skipped") return "not tried";
  return status === "failed" ? status : "changed";
}

/** Drops the details and variable names of a reason, so that similar ones share an entry. */
function getCause({ reason = "" }: Comparison): string {
  return reason.split(/[:;]/, 1)[0]!.replace(/\$\w+/, "");
}

function formatShare(title: string, grades: readonly Grade[]): string {
  const count = (wanted: Grade) => grades.filter((grade) => grade === wanted).length;
  const percent = Math.floor((100 * count("proven")) / grades.length);
  return [
    `${title}: ${count("proven")} of ${grades.length} proven (${percent}%)`,
    ...GRADES.slice(0, -1).flatMap((grade) => (count(grade) ? [`${count(grade)} ${grade}`] : [])),
  ].join(", ");
}

function describe({ status, reason = "", difference }: Comparison): string {
  if (difference === undefined || status === "documented") return reason;
  const { time, labels, reference, candidate } = difference;
  const at = `at ${time.replace(/\.\d+/, "")}`;
  // A sample's bare value would say little.
  if ((reference === null || candidate === null) && !Number.isNaN(Number(reference ?? candidate)))
    return `${at} the ${reference === null ? "reference" : "candidate"} lacks a sample of ${labels}`;
  if (candidate === null) return `${at} the candidate lacks ${reference}`;
  if (reference === null) return `${at} only the candidate has ${candidate}`;
  return `${at} ${cutEnd(reference, 22)} became ${cutEnd(candidate, 22)}`;
}

function formatSection(title: string, entries: readonly Entry[], count: number): string[] {
  if (entries.length === 0) return [];
  const rest = entries.length > count ? ` (${count} of ${entries.length}; all are above)` : "";
  return [
    `${title}${rest}:`,
    ...entries
      .slice(0, count)
      .flatMap(([heading, detail]) => [`  ${heading}`, `    ${cutEnd(detail, WIDTH - 4)}`])
      .map((line) => line.replace(/\p{Cc}/gu, " ")),
  ];
}

function cutEnd(text: string, width: number): string {
  return text.length > width ? `${text.slice(0, width - 1)}…`.toWellFormed() : text;
}

function cutStart(text: string, width: number): string {
  return text.length > width ? `…${text.slice(1 - width)}`.toWellFormed() : text;
}
