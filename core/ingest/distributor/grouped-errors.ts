/** Combines the errors of a push into one message, counting identical ones. */

/** The maximum number of distinct messages in a response. */
const TEXTS_MAX = 100;
/** The maximum length of one message, which may quote a stream with very many labels. */
const TEXT_MAX = 16_384;

export class GroupedErrors {
  /** In order of first occurrence. */
  readonly #counts = new Map<string, number>();
  #count = 0;

  add(message: string, count = 1): void {
    const text = message.length > TEXT_MAX ? `${message.slice(0, TEXT_MAX)}…` : message;
    this.#count += count;
    const previous = this.#counts.get(text);
    if (previous !== undefined) this.#counts.set(text, previous + count);
    else if (this.#counts.size < TEXTS_MAX) this.#counts.set(text, count);
  }

  /** Returns undefined if there are no errors. */
  print(): string | undefined {
    const [first] = this.#counts.keys();
    if (this.#count <= 1) return first;
    const texts = [...this.#counts].map(([text, count]) => `${count} errors like: ${text}`);
    const printed = [...this.#counts.values()].reduce((sum, count) => sum + count, 0);
    if (printed < this.#count) texts.push(`${this.#count - printed} other errors`);
    return texts.join("; ");
  }
}
