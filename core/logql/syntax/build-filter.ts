/**
 * The part of the LogQL parser that builds the AST of stream matchers (`{app="x"}`) and label
 * filters (`status >= 500 or level="error"`). Its input is the parse tree from Ohm, the parser
 * generator. A node's children are the terms of its rule in grammar.ohm, in order and including
 * punctuation.
 */

import type { Matcher, MatchOp } from "../../model/matcher.ts";
import type { CompareOp, LabelFilter } from "./ast-stages.ts";
import { createStringFilter } from "./empty-regex.ts";
import { readBytes, readDuration, readNumber } from "./literals.ts";
import {
  getChild,
  getChildren,
  getItems,
  getOptionalChild,
  getRule,
  getText,
  type ParseNode,
} from "./parse-tree.ts";
import { type Connector, foldFilters } from "./precedence.ts";
import { checkMatcher } from "./validate-patterns.ts";

export function buildSelector(selector: ParseNode): Matcher[] {
  return getItems(getChild(selector, 1)).map(buildMatcher);
}

export function buildMatcher(matcher: ParseNode): Matcher {
  const [name, op, value] = getChildren(matcher) as [ParseNode, ParseNode, ParseNode];
  const built = { name: getText(name), op: getText(op) as MatchOp, value: getText(value) };
  checkMatcher(built);
  return built;
}

export function buildFilter(filter: ParseNode): LabelFilter {
  const [first, connectors, others] = getChildren(filter) as [ParseNode, ParseNode, ParseNode];
  return foldFilters(
    [first, ...getChildren(others)].map(buildCondition),
    getChildren(connectors).map((connector) => {
      const present = getOptionalChild(connector);
      return present === undefined ? "" : (getText(present).toLowerCase() as Connector);
    }),
  );
}

function buildCondition(condition: ParseNode): LabelFilter {
  const alternative = getChild(condition, 0);
  switch (getRule(alternative)) {
    case "condition_group": {
      const [_openParenthesis, filter] = getChildren(alternative);
      return buildFilter(filter!);
    }
    case "condition_ip": {
      const [name, op, _ipKeyword, _openParenthesis, pattern] = getChildren(alternative);
      return {
        kind: "ip",
        name: getText(name!),
        op: getText(op!) as "=" | "!=",
        pattern: getText(pattern!),
      };
    }
    case "condition_matcher":
      return createStringFilter(buildMatcher(getChild(alternative, 0)));
    default: {
      const [name, op, quantity] = getChildren(alternative);
      return buildComparison(getText(name!), getText(op!), getChild(quantity!, 0));
    }
  }
}

function buildComparison(name: string, opText: string, quantity: ParseNode): LabelFilter {
  const op = opText === "=" ? "==" : (opText as CompareOp);
  const text = getText(quantity);
  switch (getRule(quantity)) {
    case "quantity_duration":
      return { kind: "duration", name, op, value: readDuration(text)! };
    case "quantity_bytes":
      return { kind: "bytes", name, op, value: readBytes(text)! };
    default:
      return { kind: "number", name, op, value: buildNumber(quantity, "float") };
  }
}

/**
 * Returns the value of a number with an optional sign. The second argument names the literal in
 * error messages.
 */
export function buildNumber(number: ParseNode, description: string): number {
  const [sign, digits] = getChildren(number) as [ParseNode, ParseNode];
  const value = readNumber(getText(digits), description);
  const minus = getOptionalChild(sign);
  return minus !== undefined && getText(minus) === "-" ? -value : value;
}
