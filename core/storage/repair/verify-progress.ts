/** Which objects a verification reads, how far it has come, and the state from which a later run goes on. */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Finding } from "./finding.ts";

/** The state is kept as often, in milliseconds: as much is read again after a kill. */
const SAVE_MS = 1000;

/** How far a run has come. Listings are made again by the next one, objects up to `after` not read again. */
export interface VerifyState {
  readonly seed: number;
  readonly after: string;
  readonly counts: ObjectCounts;
  /** What was found in objects up to `after`. */
  readonly findings: readonly Finding[];
}

export interface ObjectCounts {
  /** Chunks that were read. */
  readonly read: number;
  readonly bytes: number;
  readonly blocks: number;
  readonly lines: number;
}

export interface ProgressOptions {
  readonly clock: Clock;
  /** Of the objects that are read, in (0, 1]. Which ones, the seed says. All are listed. */
  readonly sample: { readonly share: number; readonly seed: number };
  /** Told of every object that was read; `total` is what is known of the bytes to read, 0 for nothing. */
  readonly onObject?: (bytes: number, total: number) => void;
  /** Where an earlier run ended. */
  readonly state?: VerifyState | undefined;
  readonly onState?: (state: VerifyState) => Promise<void> | void;
}

/** What reading an object gave. */
export interface ObjectRead {
  readonly findings: readonly Finding[];
  readonly counts: ObjectCounts;
  /** KiB of its lines, by the index. */
  readonly kb: number;
}

export class VerifyProgress {
  readonly counts: { -readonly [name in keyof ObjectCounts]: number };
  readonly #options: ProgressOptions;
  /** Of objects that were passed, for the state. */
  readonly #kept: Finding[];
  /** Of objects that are not passed yet, by name. */
  readonly #fresh = new Map<string, ObjectRead>();
  #after: string;
  /** When the state was kept last. */
  #savedMs: number;
  /** KiB of lines that the index knows, and that were read: they tell how much is left. */
  readonly #kb: { readonly all: number; read: number };

  /** `kb` is what the index knows. */
  constructor(options: ProgressOptions, kb: number) {
    this.#options = options;
    this.counts = { ...(options.state?.counts ?? { read: 0, bytes: 0, blocks: 0, lines: 0 }) };
    this.#kept = [...(options.state?.findings ?? [])];
    this.#after = options.state?.after ?? "";
    this.#savedMs = options.clock.ticksMs();
    this.#kb = { all: kb, read: 0 };
  }

  /** Objects are read in any order. Keeps the state when it is time again. */
  async read(object: string, read: ObjectRead): Promise<void> {
    this.#fresh.set(object, read);
    this.#kb.read += read.kb;
    this.#options.onObject?.(read.counts.bytes, this.#totalBytes());
    const nowMs = this.#options.clock.ticksMs();
    if (nowMs - this.#savedMs < SAVE_MS) return;
    this.#savedMs = nowMs;
    await this.save();
  }

  /** All objects up to this one have been read. */
  pass(object: string): void {
    const fresh = this.#fresh.get(object);
    if (fresh !== undefined) {
      this.#fresh.delete(object);
      this.#kept.push(...fresh.findings);
      for (const name of ["read", "bytes", "blocks", "lines"] as const)
        this.counts[name] += fresh.counts[name];
    }
    this.#after = object;
  }

  async save(): Promise<void> {
    const { sample, onState } = this.#options;
    const counts = { ...this.counts };
    const findings = [...this.#kept];
    await onState?.({ seed: sample.seed, after: this.#after, counts, findings });
  }

  /** What there is to read, if the rest is packed as what was read is. */
  #totalBytes(): number {
    const { all, read } = this.#kb;
    const bytes = [...this.#fresh.values()].reduce((sum, { counts }) => sum + counts.bytes, 0);
    const ratio = read === 0 ? 0 : (this.counts.bytes + bytes) / read;
    return Math.round(ratio * all * Math.min(1, this.#options.sample.share));
  }
}

/** The same objects for the same seed, whatever else lies in the bucket. */
export function isSampled(object: string, { share, seed }: ProgressOptions["sample"]): boolean {
  if (share >= 1) return true;
  const hash = Math.imul(crc32c(utf8(object)) ^ seed, 0x9e3779b1) >>> 0;
  const mixed = Math.imul(hash ^ (hash >>> 15), 0x85ebca6b) >>> 0;
  return (mixed ^ (mixed >>> 13)) >>> 0 < share * 2 ** 32;
}
