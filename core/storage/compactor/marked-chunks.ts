/** Selects marked chunks by their verdict, for the tools that run beside the compactor. */
import { Corrupt } from "../../model/errors.ts";
import type { ChunkName } from "../chunk/keys.ts";
import {
  Evidence,
  type EvidenceOptions,
  type Judgement,
  type SkipRule,
  type Verdict,
} from "./evidence.ts";
import { readMarkBatches } from "./mark-batches.ts";
import { listMarkKeys } from "./marks.ts";

export interface MarkSelection {
  readonly kinds: readonly Verdict["kind"][];
  readonly skip?: SkipRule;
  /** Called for each damaged mark file. */
  readonly onDamaged?: (key: string, error: Corrupt) => void;
  readonly onJudged?: (chunks: number) => void;
}

export async function* selectMarkedChunks(
  selection: MarkSelection,
  options: EvidenceOptions,
): AsyncGenerator<ChunkName> {
  for await (const judgements of judgeMarkedChunks(selection, options))
    for (const { mark, verdict } of judgements)
      if (selection.kinds.includes(verdict.kind)) yield mark;
}

export async function* judgeMarkedChunks(
  { skip, onDamaged, onJudged }: Omit<MarkSelection, "kinds">,
  options: EvidenceOptions,
): AsyncGenerator<Judgement[]> {
  const evidence = new Evidence(options);
  const { due } = await listMarkKeys(options.objects);
  for await (const { files, marks } of readMarkBatches(due, options)) {
    for (const { key, error } of files) {
      if (error instanceof Corrupt) onDamaged?.(key, error);
      else if (error !== undefined) throw error;
    }
    for await (const judgements of evidence.judge(marks, skip)) {
      onJudged?.(judgements.length);
      yield judgements;
    }
  }
}
