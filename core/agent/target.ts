/**
 * Applies a scrape config's `relabel_configs` to a target, which is a label set from service
 * discovery. The result says which files to tail (`__path__`) and how to label their lines, or why
 * the target is dropped.
 */

import { type RelabelRule, relabel, type TargetLabels } from "../lib/labels/relabel.ts";
import type { Label } from "../model/labels.ts";
import { LabelSet } from "./label-set.ts";

export type Target =
  | {
      readonly kind: "active";
      readonly discovered: TargetLabels;
      /** The stream labels, without `filename`. */
      readonly labels: LabelSet;
      /** The glob pattern of the target's files. */
      readonly path: string;
      readonly exclude: string;
    }
  | { readonly kind: "dropped"; readonly discovered: TargetLabels; readonly reason: string };

/**
 * Applies the relabel rules to a discovered target. Labels that start with `__` are then removed.
 */
export function resolveTarget(
  discovered: TargetLabels,
  { rules, host }: { readonly rules: readonly RelabelRule[]; readonly host: string },
): Target {
  const drop = (reason: string): Target => ({ kind: "dropped", discovered, reason });
  const labels = relabel(discovered, rules);
  if (labels === undefined) return drop("dropped by relabelling");
  const targetHost = labels.get("__host__") ?? "";
  if (targetHost !== "" && targetHost !== host)
    return drop(`ignoring target, wrong host (labels:${targetHost} hostname:${host})`);
  const path = labels.get("__path__") ?? "";
  if (path === "") return drop("no path for target");
  const exclude = labels.get("__path_exclude__") ?? "";
  return { kind: "active", discovered, labels: dropInternalLabels(labels), path, exclude };
}

/**
 * Relabels an entry that carries its own labels, as in syslog. Returns undefined if the rules drop
 * the entry, or if they leave it without labels and there is no `fallback`.
 */
export function relabelEntry(
  labels: TargetLabels,
  rules: readonly RelabelRule[],
  fallback?: LabelSet,
): LabelSet | undefined {
  const result = relabel(labels, rules);
  if (result === undefined) return undefined;
  const visible = dropInternalLabels(result);
  return visible.labels.length > 0 ? visible : fallback;
}

export function sanitizeLabelName(text: string): string {
  return text.replace(/[^a-zA-Z0-9_]/g, "_");
}

function dropInternalLabels(labels: TargetLabels): LabelSet {
  return LabelSet.from(
    [...labels].filter(([name, value]) => !name.startsWith("__") && value !== "") as Label[],
  );
}
