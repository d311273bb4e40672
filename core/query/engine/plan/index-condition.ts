/**
 * Reduces a necessary condition to the searches that are worth their cost in the index. It serves
 * conditions whose rows are decided by columns afterwards, so a weaker one loses nothing but time.
 */
import { and, or, type Predicate, TRUE } from "./predicate.ts";

/**
 * Matches two letters, four digits, a character outside ASCII, or a piece of an ID. Less is part of
 * most terms or may be in any ID, whose rows would all be listed.
 */
const SELECTIVE_TEXT = /[A-Za-z]{2}|\d{4}|[^\x00-\x7f]|(?=[\w.-]*\d)[\w.-]{8}/;

export function toIndexCondition(predicate: Predicate): Predicate {
  switch (predicate.kind) {
    case "contains":
      return SELECTIVE_TEXT.test(predicate.text) ? predicate : TRUE;
    case "and":
      return and(predicate.operands.map(toIndexCondition));
    case "or": {
      const operands: Predicate[] = [];
      // `a or (a and b)` is `a`. A search by field has this form: the value, or the pair as text.
      for (const operand of predicate.operands.map(toIndexCondition))
        if (!operands.some((earlier) => implies(operand, earlier))) operands.push(operand);
      return or(operands);
    }
    default:
      return predicate;
  }
}

/** May return false although it holds. */
function implies(premise: Predicate, conclusion: Predicate): boolean {
  if (premise.kind === "or") return premise.operands.every((part) => implies(part, conclusion));
  if (conclusion.kind === "and") return conclusion.operands.every((part) => implies(premise, part));
  if (premise.kind === "and") return premise.operands.some((part) => implies(part, conclusion));
  return (
    premise.kind === "contains" &&
    conclusion.kind === "contains" &&
    premise.ignoreCase === conclusion.ignoreCase &&
    premise.text.includes(conclusion.text)
  );
}
