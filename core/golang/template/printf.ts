/** Go's fmt.Sprintf and its sisters, over the values of templates. */

import { checkSize } from "./limits.ts";
import { formatArg, type Spec } from "./printf-value.ts";
import { Int, printValue, typeName, type Value } from "./values.ts";

/** Values with a space between two of them that are no strings. */
export function sprint(args: readonly Value[]): string {
  let out = "";
  args.forEach((arg, index) => {
    const before = args[index - 1];
    const isSpaced = index > 0 && typeof arg !== "string" && typeof before !== "string";
    out += (isSpaced ? " " : "") + printValue(arg);
  });
  return out;
}

/** Values with spaces between them and a newline at the end. */
export function sprintln(args: readonly Value[]): string {
  return `${args.map(printValue).join(" ")}\n`;
}

/** What Go takes for a mistake when it comes as an argument, or when another digit follows. */
const WIDTH_MAX = 1_000_000;

export function sprintf(format: string, args: readonly Value[]): string {
  return new Formatter(format, args).run();
}

class Formatter {
  readonly #format: string;
  readonly #args: readonly Value[];
  #at = 0;
  #next = 0;
  /** Whether some verb named its argument: then it is no mistake to leave others out. */
  #reordered = false;
  #badIndex = false;
  /** What is wrong with the verb in hand, in fmt's words. */
  #problem = "";

  constructor(format: string, args: readonly Value[]) {
    this.#format = format;
    this.#args = args;
  }

  run(): string {
    let out = "";
    while (this.#at < this.#format.length) {
      const percent = this.#format.indexOf("%", this.#at);
      const end = percent < 0 ? this.#format.length : percent;
      out += this.#format.slice(this.#at, end);
      this.#at = end + 1;
      if (percent >= 0) out += this.#verb();
      checkSize(out.length);
    }
    if (this.#reordered || this.#next >= this.#args.length) return out;
    const extra = this.#args.slice(this.#next).map((arg) => {
      return arg === undefined || arg === null ? "<nil>" : `${typeName(arg)}=${printValue(arg)}`;
    });
    return `${out}%!(EXTRA ${extra.join(", ")})`;
  }

  #verb(): string {
    this.#badIndex = false;
    this.#problem = "";
    let flags = this.#match(/[-+# 0]*/y);
    this.#index();
    let width = this.#number("%!(BADWIDTH)");
    if (width !== undefined && width < 0) {
      flags += "-";
      width = -width;
    }
    const precision = this.#precision();
    this.#index();
    if (this.#at >= this.#format.length) return `${this.#problem}%!(NOVERB)`;
    const verb = String.fromCodePoint(this.#format.codePointAt(this.#at)!);
    this.#at += verb.length;
    return this.#problem + this.#formatNext(verb, { flags, width, precision });
  }

  #precision(): number | undefined {
    if (this.#format[this.#at] !== ".") return undefined;
    this.#at += 1;
    this.#index();
    const precision = this.#number("%!(BADPREC)") ?? 0;
    if (precision >= 0) return precision;
    this.#problem += "%!(BADPREC)";
    return undefined;
  }

  #formatNext(verb: string, spec: Spec): string {
    if (verb === "%") return "%";
    if (this.#badIndex) return `%!${verb}(BADINDEX)`;
    if (this.#next >= this.#args.length) return `%!${verb}(MISSING)`;
    // %+v asks for the names of fields, not for signs.
    const flags = verb === "v" ? spec.flags.replaceAll("+", "") : spec.flags;
    return formatArg(verb, this.#args[this.#next++], { ...spec, flags });
  }

  /** `[2]`: the argument to take next. */
  #index(): void {
    if (this.#format[this.#at] !== "[") return;
    this.#reordered = true;
    const digits = /\[(\d+)\]/y;
    digits.lastIndex = this.#at;
    const match = digits.exec(this.#format);
    const close = this.#format.indexOf("]", this.#at);
    this.#at = close < 0 ? this.#at + 1 : close + 1;
    const index = Number(match?.[1] ?? 0);
    if (index < 1 || index > this.#args.length) this.#badIndex = true;
    else this.#next = index - 1;
  }

  /** Digits, or `*` for an argument that is the number. */
  #number(problem: string): number | undefined {
    if (this.#format[this.#at] !== "*") {
      return this.#digits();
    }
    this.#at += 1;
    const arg = this.#args[this.#next++];
    const value = arg instanceof Int ? Number(arg.value) : Number.NaN;
    if (Math.abs(value) <= WIDTH_MAX) return value;
    this.#problem += problem;
    return undefined;
  }

  /** A number that grows too large ends the format, as in Go. */
  #digits(): number | undefined {
    const digits = this.#match(/\d*/y);
    if (digits === "") return undefined;
    if (Number(digits.slice(0, -1)) > WIDTH_MAX) {
      this.#at = this.#format.length;
      return undefined;
    }
    checkSize(Number(digits));
    return Number(digits);
  }

  #match(form: RegExp): string {
    form.lastIndex = this.#at;
    const [text] = form.exec(this.#format)!;
    this.#at += text.length;
    return text;
  }
}
