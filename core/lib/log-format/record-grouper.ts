/**
 * Groups the consecutive lines of one stream into records. Where the records start with a time,
 * timed-record.ts says where each ends. Other lines are joined only if they form a stack trace.
 */
import { MAX_TRACE_LINES, normalizeLine, StackTraceGrouper } from "./stack-trace.ts";
import { continueRecord, openRecord, startsWithTime, type TimedRecord } from "./timed-record.ts";
import { mayStartTrace } from "./trace-syntax.ts";

/** The bounds of `#timedLead`. Up to four records with a time outweigh a banner of any length. */
const MIN_TIMED_LEAD = -3;
const MAX_TIMED_LEAD = 50;

/** Emits every added item exactly once and in order: a record's together, any other alone. */
export class RecordGrouper<T> {
  readonly #emit: (group: readonly T[]) => void;
  readonly #traces: StackTraceGrouper<T>;
  #items: T[] = [];
  #firstLine = "";
  /** Most records have one line, so this is only worked out when a second one arrives. */
  #record: TimedRecord | undefined;
  /**
   * By how many lines those with a time lead those outside any record. A stray time in a log
   * without times does not make it positive, and so swallows no line.
   */
  #timedLead = 0;
  readonly #isTimed: boolean | undefined;

  /** Without `isTimed`, the recent lines decide whether the stream's records start with a time. */
  constructor(emit: (group: readonly T[]) => void, isTimed?: boolean) {
    this.#isTimed = isTimed;
    this.#emit = emit;
    this.#traces = new StackTraceGrouper(emit);
  }

  /** Whether all that waits is one line that gives no reason to expect more. */
  get isRoutine(): boolean {
    return this.#items.length === 1 && !mayStartTrace(this.#firstLine);
  }

  get isInTrace(): boolean {
    return this.#traces.isInTrace;
  }

  /** `followsPause` says that the line was not written together with the one before it. */
  add(item: T, line: string, followsPause = false): void {
    const text = normalizeLine(line);
    const hasTime = startsWithTime(text);
    if (!hasTime && this.#continue(item, text, followsPause)) return;
    this.#endRecord();
    const lead = this.#timedLead + (hasTime ? 1 : -1);
    this.#timedLead = Math.min(MAX_TIMED_LEAD, Math.max(MIN_TIMED_LEAD, lead));
    if (hasTime && (this.#isTimed ?? lead > 0)) {
      this.#traces.flush();
      this.#items = [item];
      this.#firstLine = text;
    } else this.#traces.add(item, text, followsPause);
  }

  /** Returns the lines so far of the record that the last line belongs to, or none if that is unknown. */
  getOpenRecord(): readonly T[] {
    return this.#items.length > 0 ? this.#items : this.#traces.getOpenTrace();
  }

  /** Emits everything. The next line starts a record. */
  flush(): void {
    this.#endRecord();
    this.#traces.flush();
  }

  #continue(item: T, text: string, followsPause: boolean): boolean {
    if (this.#items.length === 0) return false;
    // A logger writes a record at once, although a buffer may delay the rest of a long one.
    if (followsPause && this.#items.length === 1 && !/^\s/.test(text)) return false;
    this.#record = continueRecord(this.#record ?? openRecord(this.#firstLine), text);
    if (this.#record === undefined) return false;
    if (this.#items.length >= MAX_TRACE_LINES) this.#emit(this.#items.splice(0));
    this.#items.push(item);
    return true;
  }

  #endRecord(): void {
    if (this.#items.length === 0) return;
    this.#emit(this.#items);
    this.#items = [];
    this.#record = undefined;
  }
}
