/** Finds out from a template's syntax trees what it may read. */
import type { ArgNode, Node } from "./nodes.ts";

export interface TemplateUsage {
  /** The labels referenced as `.a` or `$.a`. */
  readonly fields: Set<string>;
  readonly functions: Set<string>;
  /** Whether it takes the map of all labels as a value, as in `index . "a"` or `range $`. */
  readsAllLabels: boolean;
  /** Whether it has `if`, `with` or `range`. */
  hasBranches: boolean;
}

export function findUsage(trees: Iterable<readonly Node[]>): TemplateUsage {
  const usage: TemplateUsage = {
    fields: new Set(),
    functions: new Set(),
    readsAllLabels: false,
    hasBranches: false,
  };
  for (const nodes of trees) visitNodes(nodes, true, usage);
  return usage;
}

function visitNodes(nodes: readonly Node[], isDotLabels: boolean, usage: TemplateUsage): void {
  for (const node of nodes) {
    if ("pipe" in node && node.pipe !== undefined) visitArgument(node.pipe, isDotLabels, usage);
    if (!("list" in node)) continue;
    usage.hasBranches = true;
    // In `with` and `range`, the dot comes from the pipeline, which has been visited.
    visitNodes(node.list, isDotLabels && node.kind === "if", usage);
    visitNodes(node.elseList ?? [], isDotLabels, usage);
  }
}

function visitArgument(arg: ArgNode, isDotLabels: boolean, usage: TemplateUsage): void {
  switch (arg.kind) {
    case "field":
      usage.fields.add(arg.names[0]!);
      break;
    case "variable":
      if (arg.names[0] !== "$") break;
      if (arg.names.length > 1) usage.fields.add(arg.names[1]!);
      else usage.readsAllLabels = true;
      break;
    case "dot":
      usage.readsAllLabels ||= isDotLabels;
      break;
    case "identifier":
      usage.functions.add(arg.name);
      break;
    case "chain":
      visitArgument(arg.base, isDotLabels, usage);
      break;
    case "pipe":
      for (const { args } of arg.commands)
        for (const inner of args) visitArgument(inner, isDotLabels, usage);
      break;
  }
}
