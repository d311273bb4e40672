/**
 * Turns plain log entries into query input, mainly for tests. `MemoryScanner` runs the production
 * scanner over a list of entries, in blocks of a chosen size, and counts the blocks that are read.
 * The functions below it build a single block or push.
 */

import { utf8 } from "../../../lib/bytes/text.ts";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { fingerprint } from "../../../lib/labels/fingerprint.ts";
import { printLabels } from "../../../lib/labels/labels.ts";
import { compileMatcher, matchesAll } from "../../../lib/labels/matcher.ts";
import { compareBigInts } from "../../../model/bigints.ts";
import type { Block, Entry, StreamId } from "../../../model/block.ts";
import { buildBlock } from "../../../model/build-block.ts";
import type { Labels } from "../../../model/labels.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import type { InMemoryBlock, Select, StreamSpans } from "../../../ports/log-source.ts";
import { openSpan, toBlockHandle } from "../../../storage/store/open-span.ts";
import type { Scanner } from "./query-context.ts";
import { SourceScanner } from "./scanner.ts";

export interface TestEntry extends Entry {
  readonly labels: Labels;
}

export class MemoryScanner implements Scanner {
  readonly #streams: StreamSpans[] = [];
  readonly #scanner = new SourceScanner(SINGLE_TENANT, [
    { streams: async (select) => this.#select(select) },
  ]);
  /** The stream lookups that the scanner has made, in order. */
  readonly requests: Select[] = [];
  blocksRead = 0;

  /** Entries may be given in any order. Entries with equal timestamps keep their relative order. */
  constructor(
    entries: readonly TestEntry[],
    { blockRows = 500 }: { blockRows?: number | (() => number) } = {},
  ) {
    const streams = new Map<string, { stream: StreamId; rows: TestEntry[] }>();
    for (const entry of entries) {
      const key = printLabels(entry.labels);
      let group = streams.get(key);
      if (group === undefined) {
        group = {
          stream: { labels: entry.labels, fingerprint: fingerprint(entry.labels) },
          rows: [],
        };
        streams.set(key, group);
      }
      group.rows.push(entry);
    }
    for (const { stream, rows } of streams.values()) {
      rows.sort((a, b) => compareBigInts(a.time, b.time));
      const blocks: InMemoryBlock[] = [];
      for (let offset = 0; offset < rows.length;) {
        const size = typeof blockRows === "number" ? blockRows : blockRows();
        blocks.push(
          withReadCallback(blockOf(rows.slice(offset, offset + size)), () => this.blocksRead++),
        );
        offset += size;
      }
      const data = { kind: "held", blocks } as const;
      const span = {
        kind: "memory" as const,
        minTime: rows[0]!.time,
        maxTime: rows.at(-1)!.time,
        bytes: 0,
        open: () => openSpan(data, { codecs: portableCodecs }),
        data: async () => data,
      };
      this.#streams.push({ stream, spans: [span] });
    }
  }

  readonly scan = this.#scanner.scan.bind(this.#scanner);
  readonly aggregate = this.#scanner.aggregate.bind(this.#scanner);

  #select(select: Select): StreamSpans[] {
    this.requests.push(select);
    const matchers = select.matchers.map(compileMatcher);
    return this.#streams.filter(({ stream }) => matchesAll(matchers, stream.labels));
  }
}

function withReadCallback(block: Block, onRead: () => void): InMemoryBlock {
  return {
    ...toBlockHandle(block),
    get content() {
      onRead();
      return block;
    },
  };
}

/** Builds one stream of a push to an ingester, from entries that are sorted by time. */
export function toPushedStream(labels: Labels, entries: readonly Entry[]) {
  return { labels, labelText: printLabels(labels), rows: blockOf(entries) };
}

/** Builds a block from entries that are sorted by time. */
export function blockOf(entries: readonly Entry[]): Block {
  return buildBlock(entries.map(({ line, ...entry }) => ({ ...entry, text: utf8(line) })));
}
