/**
 * Simple reference implementations of the `json`, `unpack`, `logfmt` and `pattern` parsers, which
 * tests compare with the optimized ones.
 */

export interface Parsed {
  /** Names and values in line order. The value is undefined if the pair yields no label. */
  readonly fields: (readonly [name: string, value: string | undefined])[];
  error?: string;
}

const SPACE = " \n\r\t";
const UNCLOSED_OBJECT_ERROR = "Value looks like object, but can't find closing '}' symbol";
const UNCLOSED_ARRAY_ERROR = "Value is array, but can't find closing ']' symbol";
const UNCLOSED_STRING_ERROR = "Value is string, but can't find closing '\"' symbol";

const LONE_SURROGATE = /\p{Surrogate}/gu;

const INVALID_ESCAPE_ERROR = "Encountered an invalid escape sequence in a string";

export class ParseFailure extends Error {}

/** Calls back for each member of the object at the start of the text. */
function forEachMember(
  text: string,
  onMember: (key: string, kind: string, raw: string) => void,
): void {
  let offset = 0;
  const skipSpace = (): void => {
    while (offset < text.length && SPACE.includes(text[offset]!)) offset++;
  };
  const expectMore = (message: string): void => {
    skipSpace();
    if (offset >= text.length) throw new ParseFailure(message);
  };
  expectMore(UNCLOSED_OBJECT_ERROR);
  if (text[offset] !== "{") throw new ParseFailure(UNCLOSED_OBJECT_ERROR);
  offset++;
  expectMore("Malformed JSON error");
  while (text[offset] !== "}") {
    if (text[offset] !== '"') throw new ParseFailure(UNCLOSED_OBJECT_ERROR);
    const end = stringEnd(text, offset);
    if (end < 0) throw new ParseFailure("Malformed JSON error");
    const key = unescapeJson(text.slice(offset + 1, end));
    if (key === undefined) throw new ParseFailure(INVALID_ESCAPE_ERROR);
    offset = end + 1;
    expectMore("Malformed JSON error");
    if (text[offset] !== ":") throw new ParseFailure("Malformed JSON error");
    offset++;
    expectMore("Malformed JSON error");
    const [kind, valueEnd] = scanValue(text, offset);
    onMember(key, kind, text.slice(offset, valueEnd));
    offset = valueEnd;
    expectMore(UNCLOSED_ARRAY_ERROR);
    if (text[offset] === "}") return;
    if (text[offset] !== ",") throw new ParseFailure(UNCLOSED_OBJECT_ERROR);
    offset++;
    expectMore(UNCLOSED_ARRAY_ERROR);
  }
}

/**
 * Returns the kind and end offset of the JSON value that starts at `offset`. The kind "plain" is a
 * number or boolean. Throws if the value is malformed.
 */
export function scanValue(text: string, offset: number): [kind: string, past: number] {
  const first = text[offset]!;
  if (first === '"') {
    const end = stringEnd(text, offset);
    if (end < 0) throw new ParseFailure(UNCLOSED_STRING_ERROR);
    return ["string", end + 1];
  }
  if (first === "{" || first === "[") {
    const valueEnd = findContainerEnd(text, offset);
    if (valueEnd < 0)
      throw new ParseFailure(first === "{" ? UNCLOSED_OBJECT_ERROR : UNCLOSED_ARRAY_ERROR);
    return [first === "{" ? "object" : "array", valueEnd];
  }
  let valueEnd = offset;
  while (valueEnd < text.length && !` \n\r\t,}]`.includes(text[valueEnd]!)) valueEnd++;
  const token = text.slice(offset, valueEnd);
  if (/^[\d-]/.test(token) || token === "true" || token === "false") return ["plain", valueEnd];
  if (token === "null") return ["null", valueEnd];
  throw new ParseFailure("Unknown value type");
}

/** Returns the offset of the closing quote of the string that starts at `offset`, or -1. */
export function stringEnd(text: string, offset: number): number {
  const match = /^"(?:[^"\\]|\\[\s\S])*"/.exec(text.slice(offset));
  return match === null ? -1 : offset + match[0].length - 1;
}

function findContainerEnd(text: string, offset: number): number {
  const [open, close] = text[offset] === "{" ? ["{", "}"] : ["[", "]"];
  let depth = 0;
  for (let index = offset; index < text.length; index++) {
    if (text[index] === '"') {
      index = stringEnd(text, index);
      if (index < 0) return -1;
    } else if (text[index] === open) depth++;
    else if (text[index] === close && --depth === 0) return index + 1;
  }
  return -1;
}

export function unescapeJson(raw: string): string | undefined {
  // Every backslash must start a valid JSON escape.
  if (!/^(?:[^\\]|\\["\\/bfnrt]|\\u[\da-fA-F]{4})*$/s.test(raw)) return undefined;
  const text = raw.replace(/\\(u[\da-fA-F]{4}|.)/gs, (_, code: string) =>
    code.length > 1
      ? String.fromCharCode(Number.parseInt(code.slice(1), 16))
      : ("\b\f\n\r\t"["bfnrt".indexOf(code)] ?? code),
  );
  return text.search(LONE_SURROGATE) >= 0 ? undefined : text;
}

/** Replaces U+FFFD with a space, as Loki's parsers do. */
export function sanitizeValue(text: string | undefined): string {
  return (text ?? "").replaceAll("\ufffd", " ");
}

export function sanitizeSegment(name: string, isFirst: boolean): string {
  const bare = name.trim().replace(/[^A-Za-z0-9_]/gu, "_");
  return isFirst && /^\d/.test(bare) ? `_${bare}` : bare;
}

/**
 * Parses a line for `json`. A nested object is read only if `shouldEnter` returns true for its flattened
 * name, such as `a_b`.
 */
export function parseJson(
  line: string,
  shouldEnter: (name: string) => boolean = () => true,
): Parsed {
  const fields: [string, string][] = [];
  const walk = (text: string, prefix: string): void =>
    forEachMember(text, (key, kind, raw) => {
      const segment = sanitizeSegment(key, prefix === "");
      const name = [prefix, segment].filter((part) => part !== "").join("_");
      if (kind === "object") {
        if (shouldEnter(name)) walk(raw, name);
      } else if (kind === "string")
        fields.push([name, sanitizeValue(unescapeJson(raw.slice(1, -1)))]);
      else if (kind === "plain") fields.push([name, sanitizeValue(raw)]);
    });
  return catchFailure(fields, () => walk(line, ""));
}

/** Parses a line for `unpack`. It returns only string members, with their keys unsanitized. */
export function parseUnpack(line: string): Parsed {
  const fields: [string, string][] = [];
  if (!line.startsWith("{")) return { fields, error: "expecting json object(6), but it is not" };
  return catchFailure(fields, () =>
    forEachMember(line, (key, kind, raw) => {
      if (kind !== "string") return;
      const text = unescapeJson(raw.slice(1, -1));
      if (key === "_entry" && text === undefined) throw new ParseFailure(INVALID_ESCAPE_ERROR);
      fields.push([key, sanitizeValue(text)]);
    }),
  );
}

function catchFailure(fields: [string, string][], walk: () => void): Parsed {
  try {
    walk();
    return { fields };
  } catch (error) {
    if (!(error instanceof ParseFailure)) throw error;
    return { fields, error: error.message };
  }
}

/** Matches one logfmt pair. The group `open` matches the quote of an unterminated value. */
const PAIR =
  /^(?<key>[^\0- ="]*)(?:(?<equals>=)(?:"(?<quoted>(?:[^"\\]|\\[\s\S])*)"|(?<open>")|(?<bare>[^\0- ="]*)))?/;

/** Returns the valid pairs. In strict mode it stops at the first error. */
export function parseLogfmt(line: string, options: { strict: boolean }): Parsed {
  const fields: [string, string][] = [];
  const size = (text: string): number => new TextEncoder().encode(text).length;
  let offset = 0;
  for (;;) {
    while (offset < line.length && line[offset]! <= " ") offset++;
    if (offset >= line.length) return { fields };
    const { key = "", equals, quoted, open, bare } = PAIR.exec(line.slice(offset))!.groups!;
    const next = offset + PAIR.exec(line.slice(offset))![0].length;
    let error: string | undefined;
    let errorOffset: number = next;
    let value: string = "";
    const after = line[next];
    if (equals === undefined && after === '"') error = `unexpected '"'`;
    else if (equals !== undefined && key === "") {
      error = "unexpected '='";
      errorOffset = offset;
    } else if (open !== undefined) {
      error = "unterminated quoted value";
      errorOffset = line.length;
    } else if (bare !== undefined && (after === "=" || after === '"'))
      error = `unexpected '${after}'`;
    else if (key.includes("\ufffd")) {
      error = "invalid key";
      errorOffset = offset + key.length;
    } else if (quoted === undefined) value = bare ?? "";
    else {
      const text = unescapeLogfmt(quoted);
      if (text === undefined) error = "invalid quoted value";
      else value = text;
    }
    // After an invalid quoted value, parsing resumes right after its closing quote. Other errors
    // skip to the next space.
    const isRecoverable = error === undefined || error === "invalid quoted value";
    offset = isRecoverable ? next : errorOffset;
    if (error === undefined) fields.push([sanitizeSegment(key, true), sanitizeValue(value)]);
    else {
      const reason = `logfmt syntax error at pos ${size(line.slice(0, errorOffset)) + 1} : ${error}`;
      if (options.strict) return { fields, error: reason };
      while (!isRecoverable && offset < line.length && line[offset]! > " ") offset++;
    }
  }
}

function unescapeLogfmt(quoted: string): string | undefined {
  if (!quoted.includes("\\")) return quoted;
  const unicodeEscapes = /\\u[\da-fA-F]{4}/g;
  // Escapes are matched in sequence, so that an escaped backslash does not start another.
  const plain = quoted.replace(/(?:\\u[\da-fA-F]{4})+|\\[\s\S]/g, (run) => {
    if (run.length === 2) return run === "\\'" ? "'" : run;
    // A lone surrogate becomes U+FFFD here, whereas JSON rejects it.
    return run
      .match(unicodeEscapes)!
      .map((unit) => String.fromCharCode(Number.parseInt(unit.slice(2), 16)))
      .join("")
      .replace(LONE_SURROGATE, "\ufffd")
      .replace(/[\\"]/g, "\\$&");
  });
  return unescapeJson(plain);
}

export function parsePattern(line: string, pattern: string): Parsed {
  const parts = pattern.split(/(<\w+>)/).filter((part) => part !== "");
  const fields: [string, string][] = [];
  if (line === "") return { fields };
  let rest = line;
  if (!/^<\w+>$/.test(parts[0]!)) {
    const head = parts.shift()!;
    if (!rest.startsWith(head)) return { fields };
    rest = rest.slice(head.length);
  }
  // The remaining parts alternate between a capture and the literal that ends it.
  for (let index = 0; index < parts.length; index += 2) {
    const until = parts[index + 1];
    const end = until === undefined ? -1 : rest.indexOf(until);
    const value = end < 0 ? rest : rest.slice(0, end);
    if (parts[index] !== "<_>") fields.push([parts[index]!.slice(1, -1), value]);
    if (end < 0) break;
    rest = rest.slice(end + until!.length);
  }
  return { fields };
}
