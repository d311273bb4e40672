/**
 * Implements the `drop` and `keep` stages, which remove labels by name or by matcher, as in `| drop
 * a, b="x"`. A regex matcher must match the whole value.
 */
import { type CompiledMatcher, compileMatcher } from "../../lib/labels/matcher.ts";
import type { NamesStage } from "../syntax/ast-stages.ts";
import { DETAILS, ERROR, PRESERVE } from "./error-labels.ts";
import type { LabelBuilder } from "./label-builder.ts";
import type { NameTable } from "./name-table.ts";
import type { Row, RowStage } from "./row.ts";

interface LabelSelector {
  readonly name: string;
  readonly id: number;
  /** The condition on the label's value, or undefined to match any value. */
  readonly matcher: CompiledMatcher | undefined;
}

export class DropStage implements RowStage {
  readonly labelsOnly = true;
  readonly #selectors: readonly LabelSelector[];

  constructor(stage: NamesStage, names: NameTable) {
    this.#selectors = compileSelectors(stage, names);
  }

  run({ labels }: Row): boolean {
    for (const { name, id, matcher } of this.#selectors) {
      if (name === ERROR) {
        if (passes(matcher, labels.error)) labels.error = "";
      } else if (name === DETAILS) {
        if (passes(matcher, labels.details)) labels.details = "";
      } else if (passes(matcher, labels.get(id) ?? "") && labels.get(id) !== undefined) {
        labels.delete(id);
      }
    }
    return true;
  }
}

export class KeepStage implements RowStage {
  readonly labelsOnly = true;
  readonly #selectors: ReadonlyMap<number, readonly LabelSelector[]>;
  readonly #preserveErrorId: number;

  constructor(stage: NamesStage, names: NameTable) {
    this.#selectors = Map.groupBy(compileSelectors(stage, names), ({ id }) => id);
    this.#preserveErrorId = names.id(PRESERVE);
  }

  run({ labels }: Row): boolean {
    for (const [name] of labels.base.labels) this.#dropUnlessKept(labels, labels.names.id(name));
    // Iterates backwards, because deletion moves the last label, already checked, into the gap.
    for (let slot = labels.count - 1; slot >= 0; slot--)
      this.#dropUnlessKept(labels, labels.id(slot));
    return true;
  }

  #dropUnlessKept(labels: LabelBuilder, id: number): void {
    if (id === this.#preserveErrorId) return;
    const value = labels.get(id);
    if (value === undefined) return;
    const selectors = this.#selectors.get(id);
    if (selectors === undefined || !selectors.some(({ matcher }) => passes(matcher, value))) {
      labels.delete(id);
    }
  }
}

function compileSelectors(stage: NamesStage, names: NameTable): LabelSelector[] {
  return stage.names.map(({ name, matcher }) => ({
    name,
    id: names.id(name),
    matcher: matcher === undefined ? undefined : compileMatcher(matcher),
  }));
}

function passes(matcher: CompiledMatcher | undefined, value: string): boolean {
  return matcher === undefined || matcher.test(value);
}
