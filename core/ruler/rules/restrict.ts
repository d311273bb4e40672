/**
 * Limits rules to the streams that a team may read. The team's matchers become part of the stored
 * expression, so that they hold on every ruler, including Loki's.
 */
import { quote } from "../../lib/go/quote.ts";
import { isCoveredBy } from "../../lib/labels/label-policy.ts";
import { compileMatcher, printMatchers } from "../../lib/labels/matcher.ts";
import { lex } from "../../logql/syntax/lexer.ts";
import { parseSelector } from "../../logql/syntax/parse.ts";
import { assert, BadRequest } from "../../model/errors.ts";
import type { Selector } from "../../model/label-policy.ts";
import type { Labels } from "../../model/labels.ts";
import { parseExpression, tryParseExpression } from "./expression.ts";
import type { Rule, RuleGroup } from "./group.ts";

/** The group must be valid. Throws BadRequest if it cannot be limited. */
export function restrictGroup(
  group: RuleGroup,
  permitted: readonly Selector[] | undefined,
): RuleGroup {
  if (permitted === undefined) return group;
  const templates = [
    group.labels,
    ...group.rules.flatMap(({ labels, annotations }) => [labels, annotations]),
  ];
  const name = findQueryingTemplate(templates.flat());
  if (name !== undefined)
    throw new BadRequest(
      `the template of ${quote(name)} must not contain the word query, because that function reads all streams`,
      { status: 403 },
    );
  const rules = group.rules.map((rule) => ({
    ...rule,
    expr: restrictExpression(rule.expr, permitted),
  }));
  return { ...group, rules };
}

export function readsOnlyPermittedStreams(rule: Rule, permitted: readonly Selector[]): boolean {
  return listReadSelectors(rule).every((selector) => isCoveredBy(selector, permitted));
}

/** Returns selectors for all that a rule may read. One without matchers stands for any stream. */
export function listReadSelectors(rule: Rule): readonly Selector[] {
  if (findQueryingTemplate([...rule.labels, ...rule.annotations]) !== undefined) return [[]];
  return tryParseExpression(rule.expr)?.selectors ?? [[]];
}

/** Whether everyone who may see the rule may also see what was computed from these streams. */
export function readsAllOf(rule: Rule, selectors: readonly Selector[]): boolean {
  const own = listReadSelectors(rule);
  return selectors.every((selector) => isCoveredBy(selector, own));
}

/** A template's `query` function can read any stream. */
function findQueryingTemplate(templates: Labels): string | undefined {
  return templates.find(
    ([, text]) => text.includes("{{") && /\bquery\b/.test(text.slice(text.indexOf("{{"))),
  )?.[0];
}

/** Edits the text, because printing the tree would lose comments and round numbers. */
function restrictExpression(text: string, permitted: readonly Selector[]): string {
  let result = "";
  let copied = 0;
  let opening = 0;
  for (const { offset } of lex(text, { approxTopk: true }).tokens) {
    if (text[offset] === "{") opening = offset;
    if (text[offset] !== "}") continue;
    const missing = findMissingMatchers(parseSelector(text.slice(opening, offset + 1)), permitted);
    if (missing.length === 0) continue;
    result += `${text.slice(copied, offset)}, ${printMatchers(missing).slice(1, -1)}`;
    copied = offset;
  }
  result += text.slice(copied);
  const isCovered = parseExpression(result).selectors.every((selector) =>
    isCoveredBy(selector, permitted),
  );
  assert(isCovered, "a restricted rule reads other streams");
  return result;
}

/** One selector cannot express the union of several, so the rule must choose among them. */
function findMissingMatchers(selector: Selector, permitted: readonly Selector[]): Selector {
  if (isCoveredBy(selector, permitted)) return [];
  const possible = permitted.filter(
    (other) => !contradicts(selector, other) && !contradicts(other, selector),
  );
  const widest = possible.find((other) => possible.every((each) => isCoveredBy(each, [other])));
  if (widest !== undefined) return widest.filter((matcher) => !isCoveredBy(selector, [[matcher]]));
  throw new BadRequest(
    `${printMatchers(selector)} must stay within one of your selectors; add the labels of ${permitted.map(printMatchers).join(" or ")}`,
    { status: 403 },
  );
}

function contradicts(selector: Selector, other: Selector): boolean {
  return selector.some(
    ({ name, op, value }) =>
      op === "=" &&
      other.some((matcher) => matcher.name === name && !compileMatcher(matcher).test(value)),
  );
}
