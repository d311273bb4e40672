/** Building, reading and printing label sets. */

import type { Label, Labels } from "../../model/labels.ts";
import { compareText } from "../bytes/text.ts";
import { quote } from "../go/quote.ts";

/** Creates a label set sorted by name. As in Loki, pairs with an empty value are dropped. */
export function createLabels(pairs: Iterable<Label> | Readonly<Record<string, string>>): Labels {
  const list = Symbol.iterator in pairs ? [...(pairs as Iterable<Label>)] : Object.entries(pairs);
  return list.filter(([, value]) => value !== "").sort(byName);
}

export function byName(a: Label, b: Label): number {
  return compareText(a[0], b[0]);
}

/**
 * Returns the value of a label, or "" if it is missing. Matchers treat missing and empty labels
 * alike.
 */
export function labelValue(labels: Labels, name: string): string {
  for (const label of labels) if (label[0] === name) return label[1];
  return "";
}

/**
 * Formats labels as `{app="x", env="prod"}`. Equal sets give equal text, so the result can serve as
 * a key.
 */
export function printLabels(labels: Labels): string {
  return `{${labels.map((label) => `${label[0]}=${quote(label[1])}`).join(", ")}}`;
}

/** Returns a unique key for a label set. It is cheaper to build than `printLabels`. */
export function labelsKey(labels: Labels): string {
  let key = "";
  for (const label of labels) key += `${label[0]}=${label[1].length}:${label[1]}`;
  return key;
}

/** Compares pair by pair, name before value. A prefix sorts first. */
export function compareLabels(a: Labels, b: Labels): number {
  const size = Math.min(a.length, b.length);
  for (let index = 0; index < size; index++) {
    const order =
      compareText(a[index]![0], b[index]![0]) || compareText(a[index]![1], b[index]![1]);
    if (order !== 0) return order;
  }
  return a.length - b.length;
}

export function labelsEqual(a: Labels, b: Labels): boolean {
  if (a === b) return true;
  if (a.length !== b.length) return false;
  for (let index = 0; index < a.length; index++) {
    const left = a[index]!;
    const right = b[index]!;
    if (left !== right && (left[0] !== right[0] || left[1] !== right[1])) return false;
  }
  return true;
}

export function toObject(labels: Labels): Record<string, string> {
  // fromEntries defines properties, so a label named __proto__ is a label like any other.
  return Object.fromEntries(labels);
}
