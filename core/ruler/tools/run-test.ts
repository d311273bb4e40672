/**
 * Runs a user-written unit test of rules (see test-file.ts). Groups are evaluated as on a server,
 * at every multiple of their interval from the test's time 0, and the results are compared with the
 * expected ones.
 */
import { Config } from "../../config/config.ts";
import { printPromDuration } from "../../lib/go/duration.ts";
import { printLabels } from "../../lib/labels/labels.ts";
import { type Labels, METRIC_NAME } from "../../model/labels.ts";
import type { SourcePosition } from "../../model/source-position.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { publicErrorMessage } from "../error-message.ts";
import { getAlertState } from "../evaluation/alert-state.ts";
import type { EvaluationDeps } from "../evaluation/context.ts";
import { GroupState, type RuleState } from "../evaluation/group-state.ts";
import {
  createDirectEvaluator,
  instantQuery,
  type Sample,
  toSamples,
} from "../evaluation/queries.ts";
import { getRuleName, type RuleGroup } from "../rules/group.ts";
import { rulerSettings } from "../settings.ts";
import { decodeSaved, encodeSaved } from "../store/saved-alerts.ts";
import { createMemoryQuerier } from "./memory-querier.ts";
import type { Check, ExpectedAlert, RuleTest } from "./test-file.ts";
import { TEST_START_MS } from "./test-file.ts";

export interface TestFailure extends SourcePosition {
  readonly text: string;
}

const MAX_EVALUATIONS = 100_000;

export async function runTest(
  test: RuleTest,
  groups: readonly RuleGroup[],
  clock: Clock,
): Promise<TestFailure[]> {
  const { intervalMs, externalLabels, externalUrl, checks } = test;
  const runQuery = createMemoryQuerier(test.lines, clock);
  const settings = { ...rulerSettings(new Config([])), intervalMs, externalLabels, externalUrl };
  const deps = {
    runQuery,
    evaluateExpression: createDirectEvaluator(runQuery),
    settings,
    clock,
    logger: NOOP_LOGGER,
  };
  // Rules are independent, so only those that the test names are evaluated.
  const runs = groups
    .map((group) => ({
      ...group,
      rules: group.rules.filter((rule) => checks.some(({ name }) => name === getRuleName(rule))),
    }))
    .filter(({ rules }) => rules.length > 0)
    .map((group) => new GroupRun(group, test, deps));
  const failures: TestFailure[] = [];
  for (const check of checks.toSorted((a, b) => a.atMs - b.atMs)) {
    const difference = await runCheck(check, runs, deps);
    if (difference !== undefined)
      failures.push({
        ...check.position,
        text: `${check.name} at ${formatTime(check.atMs)}: ${difference}`,
      });
  }
  return failures;
}

/** Steps one group through its evaluations, simulating the ruler restarts that the test lists. */
class GroupRun {
  state: GroupState;
  readonly #deps: EvaluationDeps;
  readonly #restarts: RuleTest["restarts"][number][];
  #nextMs = 0;

  constructor(group: RuleGroup, { restarts }: RuleTest, deps: EvaluationDeps) {
    this.state = new GroupState({ ...group, tenant: SINGLE_TENANT, namespace: "test" }, deps);
    this.#deps = deps;
    this.#restarts = restarts.toSorted((a, b) => a.atMs - b.atMs);
  }

  async evaluateUntil(endMs: number): Promise<void> {
    for (; this.#nextMs <= endMs; this.#nextMs += this.state.intervalMs) {
      const [restart] = this.#restarts;
      if (restart !== undefined && restart.atMs < this.#nextMs) {
        // Skip the evaluations that fall within the downtime.
        if (this.#nextMs < restart.atMs + restart.downMs) continue;
        this.#restarts.shift();
        const saved = restart.losesState ? undefined : this.state.snapshot();
        this.state = new GroupState(this.state.group, this.#deps);
        this.state.restore(saved && decodeSaved(encodeSaved(saved)), TEST_START_MS + this.#nextMs);
      }
      await this.state.evaluate(TEST_START_MS + this.#nextMs);
    }
  }
}

/**
 * Returns a description of how the result differs from the expected one, or undefined if the check
 * passes.
 */
async function runCheck(
  check: Check,
  runs: readonly GroupRun[],
  { runQuery }: EvaluationDeps,
): Promise<string | undefined> {
  const { kind, name, atMs } = check;
  if (kind === "expr") {
    try {
      const samples = toSamples(
        await runQuery(SINGLE_TENANT, instantQuery(name, TEST_START_MS + atMs)),
      );
      return diffError(check, "") ?? diffSamples(check, samples);
    } catch (error) {
      return diffError(check, publicErrorMessage(error));
    }
  }
  if (runs.some(({ state }) => atMs / state.intervalMs > MAX_EVALUATIONS))
    return `a test may run at most ${MAX_EVALUATIONS} evaluations`;
  for (const run of runs) await run.evaluateUntil(atMs);
  const rules = runs.flatMap(({ state }) => state.rules).filter(({ rule }) => rule[kind] === name);
  if (rules.length === 0) return "there is no such rule";
  const errorDiff = diffError(check, rules.find(({ error }) => error !== "")?.error ?? "");
  if (errorDiff !== undefined || kind === "alert") return errorDiff ?? diffAlerts(check, rules);
  return diffSamples(
    check,
    rules.flatMap(({ series, error }) => (error === "" ? series : [])),
  );
}

function diffError({ error: expected }: Check, actual: string): string | undefined {
  return expected !== "" && actual.includes(expected)
    ? undefined
    : formatDiff("error", [expected], [actual]);
}

function diffSamples(check: Check, actual: readonly Sample[]): string | undefined {
  const format = ({ labels, value }: Sample) =>
    `${printWithout(labels, METRIC_NAME)} ${Number(value.toPrecision(9))}`;
  return formatDiff("samples", check.samples.map(format), actual.map(format));
}

function diffAlerts(check: Check, rules: readonly RuleState[]): string | undefined {
  for (const [state, expected] of check.alerts) {
    // The firing time is printed, and thus compared, only for alerts whose expectation states one.
    const labelsWithExpectedTime = expected
      .filter(({ firedAtMs }) => firedAtMs !== undefined)
      .map(({ labels }) => printWithout(labels, "alertname"));
    const format = ({ labels, annotations, firedAtMs }: ExpectedAlert) => {
      const labelText = printWithout(labels, "alertname");
      const since =
        firedAtMs !== undefined && labelsWithExpectedTime.includes(labelText)
          ? ` fired at ${formatTime(firedAtMs)}`
          : "";
      return `labels ${labelText} annotations ${printLabels(annotations)}${since}`;
    };
    const actual = rules
      .flatMap(({ alerts }) =>
        [...alerts.values()].filter((alert) => getAlertState(alert) === state),
      )
      .map((alert) =>
        format({ ...alert, firedAtMs: alert.firedAtMs && alert.firedAtMs - TEST_START_MS }),
      );
    const difference = formatDiff(`${state} alerts`, expected.map(format), actual);
    if (difference !== undefined) return difference;
  }
  return undefined;
}

function formatDiff(
  what: string,
  expected: readonly string[],
  actual: readonly string[],
): string | undefined {
  const [left, right] = [expected, actual].map(
    (list) => list.toSorted().join("\n              ") || "none",
  );
  return left === right ? undefined : `${what}\n    expected: ${left}\n         got: ${right}`;
}

function printWithout(labels: Labels, name: string): string {
  return printLabels(labels.filter(([other]) => other !== name));
}

function formatTime(ms: number): string {
  return printPromDuration(msToNs(ms));
}
