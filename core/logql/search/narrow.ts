import type { Labels } from "../../model/labels.ts";
import { splitInput } from "./input.ts";
import { quotePhrase } from "./parse.ts";

/** Adds terms for the labels of a series to a search. Returns undefined if terms cannot express that. */
export function narrowSearch(search: string, labels: Labels): string | undefined {
  if (labels.some(([, value]) => value === "")) return undefined;
  const terms = labels.map(([name, value]) => `${name}=${quotePhrase(value)}`).join(" ");
  const narrowed = `${search} ${terms}`.trim();
  return narrowed !== "" && splitInput(narrowed).words.endsWith(terms) ? narrowed : undefined;
}
