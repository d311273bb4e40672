/**
 * Finds values of variables with which a query has lines. It widens each selector to all that its
 * variables may stand for, asks for one line, and reads the values from that line's labels. The
 * values therefore fit together, as those of a namespace and a pod must.
 */
import { labelValue } from "../../../core/lib/labels/labels.ts";
import { compileLabelRegex } from "../../../core/lib/regex/regex.ts";
import { escapeRegex } from "../../../core/lib/text/escape-regex.ts";
import { findSelectorTemplates, type SelectorTemplate } from "./selector-template.ts";
import type { StreamLookup } from "./stream-lookup.ts";
import { type DashboardVariables, listReferences } from "./variables.ts";

/** A longer list of alternatives could exceed the 5,120 bytes that Loki 2.9 allows a query. */
const MAX_CHOICES = 50;

interface WideSelector {
  readonly selector: string;
  /** The group `vN` of a pattern holds the value of `names[N]`. */
  readonly captures: readonly { label: string; pattern: string; names: readonly string[] }[];
}

/** The result is empty if no values help. Throws MissingValue. */
export async function findValues(
  text: string,
  variables: DashboardVariables,
  lookup: StreamLookup,
): Promise<Map<string, string>> {
  const values = new Map<string, string>();
  for (const template of findSelectorTemplates(text)) {
    const known = variables.withValues(values);
    const { selector, captures } = await widenSelector(template, known);
    if (captures.length === 0) continue;
    const anyStream = await lookup.findStream(selector);
    if (anyStream === undefined) continue;
    const filters = await known.expand(template.lineFilters);
    const labels = (await lookup.findStream(selector + filters)) ?? anyStream;
    for (const { label, pattern, names } of captures) {
      const regex = compileLabelRegex(pattern);
      const groups = regex.exec(labelValue(labels, label));
      for (const [index, name] of names.entries()) {
        const value = groups?.[regex.groupNames.indexOf(`v${index}`)];
        if (value !== undefined && !values.has(name)) values.set(name, value);
      }
    }
  }
  return values;
}

/** Throws MissingValue. */
export async function widenSelector(
  { matchers }: SelectorTemplate,
  variables: DashboardVariables,
): Promise<WideSelector> {
  const parts: string[] = [];
  const captures: WideSelector["captures"][number][] = [];
  for (const { name, op, value } of matchers) {
    const label = await variables.expand(name);
    const isOpen = listReferences(value).some((reference) => variables.isOpen(reference.name));
    if (op.startsWith("!") || !isOpen) {
      parts.push(label + (await variables.expand(op + value)));
      continue;
    }
    const body = value.startsWith("`")
      ? value.slice(1, -1)
      : value.slice(1, -1).replace(/\\(["\\])/g, "$1");
    const toPattern = async (text: string) =>
      op === "="
        ? escapeRegex(await variables.expand(text))
        : (await variables.expand(`~\`${text}`)).slice(2);
    const open = listReferences(body).filter((reference) => variables.isOpen(reference.name));
    let pattern = "";
    let offset = 0;
    for (const [index, { name, start, end }] of open.entries()) {
      const choices = await variables.listChoices(name, label);
      const anyChoice = choices?.slice(0, MAX_CHOICES).map(escapeRegex).join("|") ?? ".+";
      pattern += `${await toPattern(body.slice(offset, start))}(?P<v${index}>${anyChoice})`;
      offset = end;
    }
    pattern += await toPattern(body.slice(offset));
    parts.push(`${label}=~${JSON.stringify(pattern.replace(/\(\?P<v\d+>/g, "("))}`);
    captures.push({ label, pattern, names: open.map((reference) => reference.name) });
  }
  return { selector: `{${parts.join(", ")}}`, captures };
}
