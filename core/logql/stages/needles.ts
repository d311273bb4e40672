/** What a query looks for in the text of lines: a source that knows what its blocks hold may pass over some. */
import { simplifyRegex } from "../../regex/simplify.ts";
import type { LineFilterStage, Stage } from "../syntax/ast-stages.ts";
import { furtherTextsOf } from "./line-filter.ts";
import { literalsOf } from "./prefilter.ts";
import { isBeyond, type LokiStage, reorder } from "./reorder.ts";

/** Texts of which a line must hold one to pass. */
export type Needles = readonly string[];

/** A line that lacks all texts of any of these is dropped, whatever else is in it. */
export function needlesOf(stages: readonly Stage[]): Needles[] {
  const own = stages.filter((stage): stage is LokiStage => !isBeyond(stage));
  // Filters behind a stage that replaces the line see another one.
  const all = reorder(own)[0]!.filters.flatMap(needlesOfFilter);
  // What is no UTF-8 in a line reads as U+FFFD, which is other bytes there; and sources take needles as UTF-8.
  return all.filter((texts) => !texts.some((text) => text.toWellFormed().includes("\ufffd")));
}

/** Of a pattern that tells of several texts. */
const FURTHER_MAX = 2;

function needlesOfFilter(filter: LineFilterStage): Needles[] {
  const texts = textsOf(filter);
  if (texts === undefined) return [];
  const isOne = filter.op === "|~" && filter.or.length === 0;
  const pattern = isOne ? simplifyRegex(filter.match, "line") : undefined;
  const further = pattern?.kind === "regex" ? furtherTextsOf(pattern.regex) : [];
  return [texts, ...further.slice(0, FURTHER_MAX)];
}

function textsOf({ op, match, ip, or }: LineFilterStage): string[] | undefined {
  const all = [{ match, ip }, ...or];
  if (all.some((one) => one.ip)) return undefined;
  if (op === "|=") return all.map((one) => one.match);
  if (op !== "|~") return undefined;
  const texts = all.map((one) => literalsOf(simplifyRegex(one.match, "line")));
  return texts.includes(undefined) ? undefined : texts.flatMap((some) => some ?? []);
}
