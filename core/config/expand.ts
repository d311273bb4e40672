/**
 * `-config.expand-env`: variables in the text of the file, as a shell would put them in.
 * The whole text is expanded before it is read as YAML, comments too; but nothing in a comment is a mistake.
 *
 * `${VAR:text}` is the form that Loki's documentation taught for a default until 2021: the value, or the text
 * where the variable is not set.
 */

import { toLower, toUpper } from "../lib/go/letter-case.ts";
import { BadRequest } from "../model/errors.ts";
import { edited } from "./expand-edit.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

/** Throws BadRequest: `missing closing brace: line 3 has ${NAME`. */
export function expandEnvironment(
  text: string,
  environment: Environment,
  tell: (warning: string) => void = () => {},
): string {
  return new Expander(text, environment, tell).all();
}

/** Operators with a text behind them, the longest first. */
const OPERATORS = [
  ":-",
  ":=",
  ":?",
  ":+",
  ":",
  "-",
  "?",
  "+",
  "=",
  "^^",
  "^",
  ",,",
  ",",
  "##",
  "#",
  "%%",
  "%",
  "//",
  "/#",
  "/%",
  "/",
];

/** Of a value that somebody wants the end of. */
const LETTERS_MAX = 1000;

/** Thrown for what is no form, and caught where it began. */
const NO_FORM = Symbol("no form");

class Expander {
  readonly #text: string;
  readonly #environment: Environment;
  readonly #tell: (warning: string) => void;
  #at = 0;

  constructor(text: string, environment: Environment, tell: (warning: string) => void) {
    this.#tell = tell;
    this.#text = text;
    this.#environment = environment;
  }

  all(): string {
    let out = "";
    while (this.#at < this.#text.length) {
      const next = this.#text.indexOf("$", this.#at);
      const stop = next < 0 ? this.#text.length : next;
      out += this.#text.slice(this.#at, stop);
      this.#at = stop;
      out += this.#dollar();
    }
    return out;
  }

  /** `$$`, a form, or a dollar that means nothing. */
  #dollar(): string {
    const start = this.#at;
    if (!this.#text.startsWith("${", start)) {
      this.#at += this.#text.startsWith("$$", start) ? 2 : 1;
      return this.#text.slice(start, start + 1);
    }
    const value = this.#form();
    const form = this.#text.slice(start, this.#at);
    // A line break would end the comment, and the rest of the value would be read.
    if (value !== undefined && !(/[\r\n]/.test(value + form) && this.#isComment(start)))
      return value;
    if (!this.#isComment(start)) throw unclosed(this.#text, start);
    this.#at = start + 2;
    return "${";
  }

  /** Undefined when what begins here is none. */
  #form(): string | undefined {
    try {
      return this.#variable();
    } catch (error) {
      if (error === NO_FORM) return undefined;
      throw error;
    }
  }

  /** Whether a `#` begins a comment before this place. One in quotes passes for it too, and costs nothing. */
  #isComment(place: number): boolean {
    const line = this.#text.lastIndexOf("\n", place - 1) + 1;
    return /(^|\s)#/.test(this.#text.slice(line, place));
  }

  /** An argument, up to the brace or slash that ends it, which is left. */
  #upTo(end: "}" | "/"): string {
    let out = "";
    while (this.#at < this.#text.length) {
      const rest = this.#text.slice(this.#at, this.#at + 2);
      if (rest[0] === "}" || rest[0] === end) return out;
      if (rest === "${") out += this.#variable();
      else if (rest === "$$" || (rest === "\\/" && end === "/")) {
        out += rest[1];
        this.#at += 2;
      } else {
        out += rest[0];
        this.#at++;
      }
    }
    throw NO_FORM;
  }

  #variable(): string {
    this.#at += 2;
    this.#take(/ */y);
    const length = this.#takes("#");
    const name = this.#take(/[A-Za-z0-9_]+/y);
    this.#take(/ *(?=\})/y);
    if (name === "") throw NO_FORM;
    const value = this.#environment[name];
    const out = length ? String([...(value ?? "")].length) : this.#operation(name, value);
    if (!this.#takes("}")) throw NO_FORM;
    return out;
  }

  #operation(name: string, set: string | undefined): string {
    const value = set ?? "";
    if (this.#text[this.#at] === "}") return value;
    const place = this.#take(/:\d+(:\d+)?(?=\})/y);
    if (place !== "") return this.#part(name, set, place);
    const operator = OPERATORS.find((text) => this.#takes(text));
    switch (operator) {
      case ":-":
      case ":=":
      case "=": {
        const fallback = this.#upTo("}");
        return value === "" ? fallback : value;
      }
      // What a shell says where there is no value, or takes where there is one: neither is a default.
      case ":?":
      case "?": {
        const complaint = this.#upTo("}");
        if (value === "") this.#note(`${name} has no value: ${complaint}`);
        return value;
      }
      case ":+":
      case "+":
        this.#upTo("}");
        return value;
      case ":":
      case "-": {
        const fallback = this.#upTo("}");
        if (/[\r\n]/.test(fallback)) throw NO_FORM;
        return set ?? fallback;
      }
      case "^":
        return toUpper(value.slice(0, 1)) + value.slice(1);
      case "^^":
        return toUpper(value);
      case ",":
        return toLower(value.slice(0, 1)) + value.slice(1);
      case ",,":
        return toLower(value);
      case undefined:
        throw NO_FORM;
      default:
        return this.#edit(operator, value);
    }
  }

  /**
   * `${NAME:1:2}` is a part of the value. `${PORT:3100}` looks like one and is a default: without a value there is no
   * part of it, and none has thousands of letters.
   */
  #part(name: string, set: string | undefined, place: string): string {
    const [, start = 0, size] = place.split(":").map(Number);
    const letters = [...(set ?? "")];
    if (size !== undefined) return letters.slice(start, start + size).join("");
    if (set === undefined || start >= LETTERS_MAX) return set ?? place.slice(1);
    if (start > 0 && start >= letters.length) {
      this.#note(
        `\${${name}${place}} is a part of the value, and empty; a default is \${${name}:-${start}}`,
      );
    }
    return letters.slice(start).join("");
  }

  #note(text: string): void {
    this.#tell(`line ${lineOf(this.#text, this.#at)}: ${text}`);
  }

  /** Stripping and replacing. */
  #edit(operator: string, value: string): string {
    const argument = this.#upTo(operator.startsWith("/") ? "/" : "}");
    const to = operator.startsWith("/") && this.#takes("/") ? this.#upTo("}") : "";
    return edited(value, { operator, argument, to });
  }

  #takes(text: string): boolean {
    if (!this.#text.startsWith(text, this.#at)) return false;
    this.#at += text.length;
    return true;
  }

  #take(pattern: RegExp): string {
    pattern.lastIndex = this.#at;
    const text = pattern.exec(this.#text)?.[0] ?? "";
    this.#at += text.length;
    return text;
  }
}

function lineOf(text: string, place: number): number {
  return text.slice(0, place).split("\n").length;
}

/** No value stands in it: only the name of the variable is shown. */
function unclosed(text: string, start: number): BadRequest {
  const [shown] = /\$\{ *#?\w*/.exec(text.slice(start))!;
  return new BadRequest(`missing closing brace: line ${lineOf(text, start)} has ${shown}`);
}
