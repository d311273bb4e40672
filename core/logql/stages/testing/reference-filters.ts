/**
 * Simple reference implementations of line filters and label filters, which tests compare with the
 * optimized pipeline.
 */
import { compileIp } from "../../../lib/regex/ip.ts";
import { compileRegex } from "../../../lib/regex/regex.ts";
import type { LabelFilter, LineFilterStage } from "../../syntax/ast-stages.ts";
import { QUANTITIES } from "../quantity.ts";

export interface FilteredRow {
  error: string;
  details: string;
  get(name: string): string | undefined;
}

export function passesLineFilter(line: string, { op, match, ip, or }: LineFilterStage): boolean {
  const texts = [{ match, ip }, ...or].filter(({ match }, _, all) => {
    // An empty alternative is ignored when there are others.
    return match !== "" || op.startsWith("!") || all.every((other) => other.match === "");
  });
  const found = texts.some((text) => {
    if (text.ip) return compileIp(text.match).test(line);
    if (op === "|=" || op === "!=") return line.includes(text.match);
    return new RegExp(text.match, "u").test(line);
  });
  return found !== op.startsWith("!");
}

export function passesFilter(row: FilteredRow, filter: LabelFilter): boolean {
  switch (filter.kind) {
    case "and": {
      const left = passesFilter(row, filter.left);
      return passesFilter(row, filter.right) && left;
    }
    case "or":
      return passesFilter(row, filter.left) || passesFilter(row, filter.right);
    case "string": {
      const { name, op, value } = filter.matcher;
      const text = name === "__error__" ? row.error : (row.get(name) ?? "");
      const holds =
        op === "=" || op === "!="
          ? text === value
          : compileRegex(`(?s)${value}`, { anchored: true }).test(text);
      return holds !== op.startsWith("!");
    }
    case "ip": {
      if (row.error !== "") return true;
      const text = row.get(filter.name);
      return text !== undefined && compileIp(filter.pattern).test(text) === (filter.op === "=");
    }
    default:
      return passesQuantity(row, filter);
  }
}

function passesQuantity(
  row: FilteredRow,
  filter: Extract<LabelFilter, { kind: "number" | "duration" | "bytes" }>,
): boolean {
  const text = row.get(filter.name);
  if (text === undefined) return false;
  const { parse, describeError } = QUANTITIES[filter.kind];
  const value = parse(text);
  const threshold = Number(filter.value) / (filter.kind === "duration" ? 1e9 : 1);
  if (value !== undefined) {
    const resultByOperator = {
      ">": value > threshold,
      ">=": value >= threshold,
      "<": value < threshold,
      "<=": value <= threshold,
      "==": value === threshold,
      "!=": value !== threshold,
    };
    return resultByOperator[filter.op];
  }
  if (row.error === "") {
    row.error = "LabelFilterErr";
    row.details = describeError(text);
  }
  return true;
}
