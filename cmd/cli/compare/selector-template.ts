/** Finds the stream selectors of a query that cannot be parsed yet, because it has variables. */

export interface SelectorTemplate {
  /** Each value has its quotes. A variable that stands for whole matchers is left out. */
  readonly matchers: readonly { name: string; op: string; value: string }[];
  /** The line filters that follow directly. */
  readonly lineFilters: string;
}

const STRING = /"(?:[^"\\]|\\.)*"|`[^`]*`/.source;
const NAME = /(?:\$\{[\w:]+\}|[\w$[\]])+/.source;
/** Strings, comments and names are consumed whole, so that their braces start no selector. */
const TOKEN = new RegExp(String.raw`${STRING}|#.*|${NAME}(?:\s*\{)?|[{}]|[=!]~|!?=`, "g");
const LINE_FILTERS = new RegExp(String.raw`(?:\s*(?:[|!][=~>]|or)\s*(?:${STRING}))*`, "y");

/** PromQL's braces follow a metric name, and are not returned. */
export function findSelectorTemplates(text: string): SelectorTemplate[] {
  const templates: SelectorTemplate[] = [];
  let tokens: string[] | undefined;
  for (const { 0: token, index } of text.matchAll(TOKEN)) {
    if (token === "{") tokens = [];
    else if (token !== "}") tokens?.push(token);
    else if (tokens !== undefined) {
      const matchers = tokens.flatMap((op, position, all) => {
        const [name, value = ""] = [all[position - 1], all[position + 1]];
        return name && /^[=!]/.test(op) && /^["`]/.test(value) ? [{ name, op, value }] : [];
      });
      LINE_FILTERS.lastIndex = index + 1;
      templates.push({ matchers, lineFilters: LINE_FILTERS.exec(text)![0] });
      tokens = undefined;
    }
  }
  return templates;
}
