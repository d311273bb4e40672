/** The targets of all scrape configs, as they were found last: those that are read, and why others are not. */
import type { Meter } from "../ports/meter.ts";
import type { ScrapeConfig } from "./config/config.ts";
import type { Job } from "./processor.ts";
import type { TargetLabels } from "./relabel.ts";
import { type Target, targetOf } from "./target.ts";

/** Tells of targets as they come and go. */
export interface Discovery {
  /** What is there now, by the labels that it was found with. */
  targets(): Iterable<TargetLabels>;
  /** Goes up with each change. */
  readonly version: number;
  /** Keeps looking until the signal ends it. */
  run?(signal: AbortSignal): Promise<void>;
}

export interface ScrapeJob {
  readonly job: Job;
  readonly scrape: ScrapeConfig;
  readonly discoveries: readonly Discovery[];
}

export type ActiveTarget = Extract<Target, { kind: "active" }>;

export interface JobTargets extends ScrapeJob {
  readonly targets: readonly Target[];
}

export class TargetTable {
  readonly #jobs: readonly ScrapeJob[];
  readonly #host: string;
  readonly #meter: Meter;
  #versions = "";
  /** What became of each, so that one new pod does not have all others relabelled. */
  readonly #known = new WeakMap<TargetLabels, Target>();
  all: readonly JobTargets[] = [];

  constructor(jobs: readonly ScrapeJob[], { host, meter }: { host: string; meter: Meter }) {
    this.#jobs = jobs;
    this.#host = host;
    this.#meter = meter;
  }

  /** True when something came or went since the last look. */
  refresh(): boolean {
    const versions = this.#jobs
      .flatMap(({ discoveries }) => discoveries.map(({ version }) => version))
      .join(" ");
    if (versions === this.#versions) return false;
    this.#versions = versions;
    this.all = this.#jobs.map((each) => ({ ...each, targets: this.#targetsOf(each) }));
    const active = this.all.flatMap(({ targets }) => targets).filter(isActive);
    this.#meter.gauge("promtail_targets_active_total", active.length);
    return true;
  }

  #targetsOf({ scrape, discoveries }: ScrapeJob): readonly Target[] {
    const seen = new Set<string>();
    const targets: Target[] = [];
    for (const discovery of discoveries) {
      for (const discovered of discovery.targets()) {
        const known = this.#known.get(discovered);
        const own = known ?? targetOf(discovered, { rules: scrape.relabel, host: this.#host });
        this.#known.set(discovered, own);
        const target = own.kind === "active" ? this.#once(own, seen) : own;
        if (known === undefined && target.kind === "dropped") this.#count(target.reason);
        targets.push(target);
      }
    }
    return targets;
  }

  /** A container with two ports makes two equal targets. */
  #once(target: ActiveTarget, seen: Set<string>): Target {
    const key = `${target.path}\n${target.labels.text}`;
    if (!seen.has(key)) {
      seen.add(key);
      return target;
    }
    return { kind: "dropped", discovered: target.discovered, reason: "target already exists" };
  }

  #count(why: string): void {
    const reason = /exists|no path|wrong host/.exec(why)?.[0].replace(" ", "_") ?? "empty_labels";
    this.#meter.count("promtail_targets_failed_total", 1, { reason });
  }
}

export function isActive(target: Target): target is ActiveTarget {
  return target.kind === "active";
}

/** Targets that stand in the configuration. */
export function staticDiscovery({ statics }: ScrapeConfig): Discovery {
  const targets = statics.map(({ labels }) => new Map(labels));
  return { version: 1, targets: () => targets };
}
