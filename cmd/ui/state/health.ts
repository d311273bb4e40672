/** Rates a service from its counts per time step, so that a small failing service outranks a large noisy one. */

export interface StepCounts {
  readonly lines: readonly number[];
  readonly errors: readonly number[];
  readonly warnings: readonly number[];
}

export interface Incident {
  readonly kind: "errors" | "warnings" | "silence";
  /** Steps; `to` is exclusive. */
  readonly from: number;
  readonly to: number;
}

export interface Health {
  /** The share of errors, plus a bonus for an incident. Higher is worse. */
  readonly severity: number;
  readonly incident?: Incident;
}

/** Log-likelihood ratio that chance hardly reaches among the 2,000 windows of each of 100 services. */
const EVIDENCE_MIN = 14;
const RISE_MIN = 2;
const INCIDENT_BONUS = 0.25;
/** The last step is incomplete, and shippers lag. */
const SILENT_STEPS_MIN = 4;

export const sum = (counts: readonly number[]) => counts.reduce((a, b) => a + b, 0);

/** Lines are expected up to step `to`. */
export function assessHealth({ lines, errors, warnings }: StepCounts, to = lines.length): Health {
  const failing = findSpike(errors, lines);
  if (failing)
    return {
      severity: INCIDENT_BONUS + failing.share,
      incident: { ...failing.steps, kind: "errors" },
    };
  const share = smoothedShare(sum(errors), sum(lines));
  const warning = findSpike(warnings, lines);
  if (warning)
    return {
      severity: share + (INCIDENT_BONUS + warning.share) / 3,
      incident: { ...warning.steps, kind: "warnings" },
    };
  const from = lines.findLastIndex(Boolean) + 1;
  // A job that runs only occasionally is not reported as silent.
  const wasSteady = from >= 2 * SILENT_STEPS_MIN && lines.filter(Boolean).length >= 0.95 * from;
  return wasSteady && to - from >= SILENT_STEPS_MIN
    ? { severity: share + INCIDENT_BONUS, incident: { from, to, kind: "silence" } }
    : { severity: share };
}

/** The window whose share of hits most clearly exceeds that of the other steps (a Bernoulli scan statistic). */
function findSpike(hits: readonly number[], lines: readonly number[]) {
  const allHits = sum(hits);
  const allLines = sum(lines);
  let best = likelihood(allHits, allLines) + EVIDENCE_MIN;
  let spike: { steps: { from: number; to: number }; share: number } | undefined;
  for (let from = 0; from < hits.length; from++) {
    let inHits = 0;
    let inLines = 0;
    for (let at = from; at < hits.length && hits[from]; at++) {
      inHits += hits[at]!;
      inLines += lines[at]!;
      const evidence =
        likelihood(inHits, inLines) + likelihood(allHits - inHits, allLines - inLines);
      if (
        evidence > best &&
        inHits * (allLines - inLines) >= RISE_MIN * (allHits - inHits) * inLines
      ) {
        best = evidence;
        spike = { steps: { from, to: at + 1 }, share: smoothedShare(inHits, inLines) };
      }
    }
  }
  return spike;
}

function likelihood(hits: number, lines: number): number {
  const term = (count: number) => count && count * Math.log(count / lines);
  return term(hits) + term(lines - hits);
}

/** One error in one line is not a share of 100%. */
function smoothedShare(hits: number, lines: number): number {
  return hits / (lines + 20);
}
