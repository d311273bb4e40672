/**
 * Sources that hold the same lines, such as the ingesters of one ring: asked together, and counted once. As many
 * must answer as make sure that every acknowledged line is with one of them; who fails beyond that is told of.
 */
import { uniteTexts } from "../../index/texts.ts";
import { distinctStreams, numbersByLabels } from "../../labels/stream-numbers.ts";
import type { StreamId } from "../../model/block.ts";
import { Unavailable } from "../../model/errors.ts";
import { addWarning } from "../../model/stats.ts";
import type { LogSource, Select, StreamSpans, StreamVolume } from "../../ports/log-source.ts";

export interface Replica {
  /** For messages: `ingester-1`. */
  readonly name: string;
  readonly source: LogSource;
}

export class ReplicaGroup implements LogSource {
  readonly #members: readonly Replica[];
  readonly #quorum: number;

  /** `quorum`: members that must answer. With three copies of each line, two of three members. */
  constructor(members: readonly Replica[], quorum: number) {
    this.#members = members;
    this.#quorum = quorum;
  }

  /** The spans of all members: whoever scans them gives each entry once. */
  async streams(select: Select): Promise<StreamSpans[]> {
    return (await this.#ask(select, (source) => source.streams(select))).flat();
  }

  async labelNames(select: Select): Promise<string[]> {
    return uniteTexts(await this.#ask(select, (source) => source.labelNames(select)));
  }

  async labelValues(select: Select, name: string): Promise<string[]> {
    return uniteTexts(await this.#ask(select, (source) => source.labelValues(select, name)));
  }

  async series(select: Select): Promise<StreamId[]> {
    return distinctStreams(await this.#ask(select, (source) => source.series(select)));
  }

  /** Of each stream what the member says that knows most of it: the others have the same lines, or fewer. */
  async volume(select: Select): Promise<StreamVolume[]> {
    const answers = await this.#ask(select, (source) => source.volume(select));
    const most: StreamVolume[] = [];
    const streams = answers.map((found) => found.map(({ stream }) => stream));
    numbersByLabels(streams).forEach((numbers, member) => {
      answers[member]!.forEach((volume, index) => {
        const number = numbers[index]!;
        const known = most[number];
        if (known === undefined || volume.bytes > known.bytes) most[number] = volume;
      });
    });
    return most;
  }

  async #ask<T>(
    { stats, signal }: Select,
    question: (source: LogSource) => Promise<T>,
  ): Promise<T[]> {
    const answers = await Promise.allSettled(this.#members.map(({ source }) => question(source)));
    signal?.throwIfAborted();
    const given: T[] = [];
    const missing: string[] = [];
    answers.forEach((answer, index) => {
      if (answer.status === "fulfilled") given.push(answer.value);
      // A mistake in the question is one for every member.
      else if (!(answer.reason instanceof Unavailable)) throw answer.reason;
      else missing.push(`${this.#members[index]!.name}: ${answer.reason.message}`);
    });
    if (given.length < this.#quorum) {
      throw new Unavailable(
        `${given.length} of ${this.#members.length} members answered, ${this.#quorum} are needed: ${missing.join("; ")}`,
      );
    }
    if (stats !== undefined) for (const text of missing) addWarning(stats, text);
    return given;
  }
}
