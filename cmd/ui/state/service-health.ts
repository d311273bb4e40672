/**
 * Scores the health of a service for the overview screen, from its line counts per time step. It
 * looks for an incident: a spike of errors or warnings, or logs that stopped. Scores use error
 * rates, so a small failing service ranks above a large noisy one.
 */

export interface StepCounts {
  readonly lines: readonly number[];
  readonly errors: readonly number[];
  readonly warnings: readonly number[];
}

export interface Incident {
  readonly kind: "errors" | "warnings" | "silence";
  /** The range of time step indexes; `to` is exclusive. */
  readonly from: number;
  readonly to: number;
}

export interface Health {
  /** The share of errors, plus a bonus for an incident. Higher is worse. */
  readonly severity: number;
  readonly incident?: Incident;
}

/**
 * The log-likelihood ratio that a spike must exceed. Random noise rarely reaches it, even with 100
 * services and 2,000 candidate windows each.
 */
const MIN_LOG_LIKELIHOOD_RATIO = 14;
/** The rate inside a spike must be at least this many times the rate outside it. */
const MIN_RATE_RATIO = 2;
const INCIDENT_BONUS = 0.25;
/**
 * The number of empty steps after which a service counts as silent. It allows for the incomplete
 * last step and for shipper lag.
 */
const MIN_SILENT_STEPS = 4;
/** A service is steady if at least this share of the steps since its first line has lines. */
const MIN_STEADY_SHARE = 0.95;
const SMOOTHING_LINES = 20;

export const sum = (counts: readonly number[]) => counts.reduce((a, b) => a + b, 0);

/** Returns a service's severity and incident, if any. Steps from `endStep` on do not count as silence. */
export function assessHealth(
  { lines, errors, warnings }: StepCounts,
  endStep = lines.length,
): Health {
  const errorSpike = findSpike(errors, lines);
  if (errorSpike)
    return {
      severity: INCIDENT_BONUS + errorSpike.share,
      incident: { ...errorSpike.steps, kind: "errors" },
    };
  const share = smoothedShare(sum(errors), sum(lines));
  const warningSpike = findSpike(warnings, lines);
  if (warningSpike)
    return {
      // A warning spike weighs a third as much as an error spike.
      severity: share + (INCIDENT_BONUS + warningSpike.share) / 3,
      incident: { ...warningSpike.steps, kind: "warnings" },
    };
  // The first step of the trailing run of empty steps.
  const from = lines.findLastIndex(Boolean) + 1;
  // A job that runs only occasionally is not reported as silent.
  const activeSteps = from - lines.findIndex(Boolean);
  const wasSteady =
    activeSteps >= MIN_SILENT_STEPS &&
    lines.filter(Boolean).length >= MIN_STEADY_SHARE * activeSteps;
  return wasSteady && endStep - from >= MIN_SILENT_STEPS
    ? { severity: share + INCIDENT_BONUS, incident: { from, to: endStep, kind: "silence" } }
    : { severity: share };
}

/**
 * Finds the window of steps in which the rate of hits (errors or warnings per line) most clearly
 * exceeds the rate outside it, using a Bernoulli scan statistic.
 */
function findSpike(hits: readonly number[], lines: readonly number[]) {
  const allHits = sum(hits);
  const allLines = sum(lines);
  let bestEvidence = logLikelihood(allHits, allLines) + MIN_LOG_LIKELIHOOD_RATIO;
  let spike: { steps: { from: number; to: number }; share: number } | undefined;
  for (let from = 0; from < hits.length; from++) {
    let windowHits = 0;
    let windowLines = 0;
    // A window must begin at a step that has hits.
    for (let step = from; step < hits.length && hits[from]; step++) {
      windowHits += hits[step]!;
      windowLines += lines[step]!;
      const otherHits = allHits - windowHits;
      const otherLines = allLines - windowLines;
      const evidence =
        logLikelihood(windowHits, windowLines) + logLikelihood(otherHits, otherLines);
      // The rates are cross-multiplied, because either line count may be zero.
      const isElevated = windowHits * otherLines >= MIN_RATE_RATIO * otherHits * windowLines;
      if (evidence > bestEvidence && isElevated) {
        bestEvidence = evidence;
        spike = { steps: { from, to: step + 1 }, share: smoothedShare(windowHits, windowLines) };
      }
    }
  }
  return spike;
}

function logLikelihood(hits: number, lines: number): number {
  // A count of 0 contributes 0, where the formula would give NaN.
  const term = (count: number) => count && count * Math.log(count / lines);
  return term(hits) + term(lines - hits);
}

/**
 * Returns the hit rate, damped for small samples so that one error in one line does not score 100%.
 */
function smoothedShare(hits: number, lines: number): number {
  return hits / (lines + SMOOTHING_LINES);
}
