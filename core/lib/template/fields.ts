/** Lists the labels that a template references as fields: `.a`, `$.a`. */
import type { ArgNode, Node, PipeNode } from "./nodes.ts";

export function* listFields(nodes: readonly Node[]): Generator<string> {
  for (const node of nodes) {
    if ("pipe" in node && node.pipe !== undefined) yield* listPipeFields(node.pipe);
    if ("list" in node) {
      yield* listFields(node.list);
      yield* listFields(node.elseList ?? []);
    }
  }
}

function* listPipeFields({ commands }: PipeNode): Generator<string> {
  for (const { args } of commands) {
    for (const arg of args) yield* listArgFields(arg);
  }
}

function* listArgFields(arg: ArgNode): Generator<string> {
  switch (arg.kind) {
    case "field":
      yield arg.names[0]!;
      break;
    case "variable":
      // $ is the labels, so $.a is the label a.
      if (arg.names[0] === "$" && arg.names.length > 1) yield arg.names[1]!;
      break;
    case "chain":
      yield* listArgFields(arg.base);
      break;
    case "pipe":
      yield* listPipeFields(arg);
      break;
  }
}
