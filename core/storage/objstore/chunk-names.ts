/**
 * Translates chunk names under `chunk_delimiter`, which Azure always uses:
 * `fake/c3a8d9abf646ef12/18bcfe56800-18bcfe56be8-bfe03d54`. Names must start with the tenant. Other
 * object names are unchanged.
 */

const CHUNK = /^([^/]+\/[0-9a-f]{1,16})([/:])(-?[0-9a-f]+):(-?[0-9a-f]+):([0-9a-f]{1,8})$/;

export class ChunkNames {
  readonly #delimiter: string;
  readonly #stored: RegExp;

  constructor(delimiter: string) {
    const escaped = delimiter.replaceAll(/[^\w]/g, "\\$&");
    this.#delimiter = delimiter;
    this.#stored = new RegExp(
      `^([^/]+/[0-9a-f]{1,16})(/|${escaped})(-?[0-9a-f]+)${escaped}(-?[0-9a-f]+)${escaped}([0-9a-f]{1,8})$`,
    );
  }

  stored(key: string): string {
    const chunk = CHUNK.exec(key);
    if (chunk === null) return key;
    const [, stream, separator, ...rest] = chunk;
    return stream + (separator === "/" ? "/" : this.#delimiter) + rest.join(this.#delimiter);
  }

  /** As `key`, for a name that may have folders before the tenant. */
  keyWithPrefix(stored: string): string {
    const parts = stored.split("/");
    // From schema v12 on a chunk's name has three parts, before that two.
    for (const count of [3, 2]) {
      const name = parts.slice(-count).join("/");
      const key = this.key(name);
      if (key !== name) return stored.slice(0, -name.length) + key;
    }
    return stored;
  }

  key(stored: string): string {
    const chunk = this.#stored.exec(stored);
    if (chunk === null) return stored;
    const [, stream, separator, ...rest] = chunk;
    return stream + (separator === "/" ? "/" : ":") + rest.join(":");
  }
}
