/**
 * The cluster simulation's invariant for rules: a result is the true one, or an error. It is checked
 * on the samples and alerts that leave the rulers.
 */

import { decodeAlerts, decodeSamples, ZERO_MS } from "../../../../fixtures/ruler/receivers.ts";
import { msToNs } from "../../../model/time.ts";
import type { MemberClock } from "../../../sim/member-clock.ts";
import type { SimRules } from "./sim-query-roles.ts";
import type { SimServerOptions } from "./sim-server.ts";

/** By rule name. The ingesters alone can often answer the short range. */
const RANGES_MS: Readonly<Record<string, number>> = { all: 6 * 3_600_000, recent: 3000 };
const RULES = [
  ...Object.entries(RANGES_MS).map(([record, ms]) => ({
    record,
    expr: `sum(count_over_time({app="sim"} |= "line" [${ms}ms])) or vector(0)`,
  })),
  { alert: "all", expr: `absent_over_time({app="sim"}[${RANGES_MS["all"]}ms])` },
];
const RULE_FILE = JSON.stringify({ groups: [{ name: "sim", interval: "5s", rules: RULES }] });
/** The default of `ruler_evaluation_delay_duration`. */
const DELAY_MS = 10_000;
const WEBHOOK_URL = "http://webhook.test/";

export function createRuleSettings(
  frontends: string,
  isRemote: boolean,
): SimServerOptions["config"] {
  return {
    "frontend_worker.frontend_address": frontends,
    "querier.max_concurrent": 4,
    "ruler.evaluation.mode": isRemote ? "remote" : "local",
    "ruler.evaluation.query_frontend.address": frontends,
    "limits_config.ruler_remote_evaluation_timeout": msToNs(10_000),
    "ruler.webhook_url": WEBHOOK_URL,
    "ruler.remote_write.enabled": true,
    "ruler.remote_write.client": { url: "http://prometheus.test/" },
  };
}

interface TrackedPush {
  readonly timeMs: number;
  readonly lineCount: number;
  acknowledgedMs: number;
}

export class RuleCheck {
  readonly problems: string[] = [];
  /** How many results had to contain lines. */
  checkedResults = 0;
  readonly #pushes: TrackedPush[] = [];

  /** The caller sets `acknowledgedMs` when the push succeeds. */
  trackPush(timeMs: number, lineCount: number): TrackedPush {
    this.#pushes.push({ timeMs, lineCount, acknowledgedMs: Number.POSITIVE_INFINITY });
    return this.#pushes.at(-1)!;
  }

  /** Returns the rules and receivers for one process. */
  connect(member: string, clock: MemberClock, offsetMs: number): SimRules {
    // A ruler whose clock is ahead evaluates a timestamp before the lines up to it exist.
    let maxSkewMs = 0;
    const check = (rule: string, second: number, count: number) => {
      const atMs = ZERO_MS + Math.round(second * 1000);
      const sent = this.#pushes.filter(
        ({ timeMs }) => timeMs > atMs - RANGES_MS[rule]! && timeMs <= atMs,
      );
      const min = countLines(
        sent.filter((push) => push.acknowledgedMs < atMs + DELAY_MS - maxSkewMs),
      );
      const max = countLines(sent);
      if (min > 0) this.checkedResults++;
      if (count < min || count > max)
        this.problems.push(
          `the rule "${rule}" of ${member} found ${count} lines, want ${min} to ${max}`,
        );
    };
    return {
      ruleFile: RULE_FILE,
      getOffsetMs: () => {
        maxSkewMs = Math.max(maxSkewMs, clock.skewMs);
        return offsetMs;
      },
      post: async (endpoint, request) => {
        const post = { ...endpoint, ...request, at: 0, status: 200 };
        if (endpoint.url === WEBHOOK_URL) {
          for (const { labels, startsAt } of decodeAlerts(post))
            check(labels["alertname"]!, startsAt - DELAY_MS / 1000, 0);
        } else {
          for (const { labels, at, value } of decodeSamples(post))
            if (labels["__name__"]! in RANGES_MS)
              check(labels["__name__"]!, at, Number(value) || 0);
        }
        return new Response(null);
      },
    };
  }
}

function countLines(pushes: readonly TrackedPush[]): number {
  return pushes.reduce((sum, { lineCount }) => sum + lineCount, 0);
}
