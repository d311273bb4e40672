/** Collects the names of failed tests, and their source locations where the log gives them. */
import type { Role } from "./classify.ts";
import { copyText } from "./excerpt.ts";

export interface SourceLocation {
  readonly file: string;
  readonly line: number;
}

export interface FailedTest {
  name: string;
  location: SourceLocation | undefined;
}

export const FAILED_TESTS_MAX = 100;
/** A location belongs to a test that was named at most so many lines earlier. */
const REPORT_LINES = 40;
const INPUT_LENGTH_MAX = 400;

/** The first group is the name. */
const NAMES = [
  /^--- FAIL: (\S+)/, // Go
  /^(?:FAILED|ERROR) (?:\[[\d.]+s\] )?(\S+::.+?)(?: - |$)/, // pytest
  /^(\S+::\S+) (?:FAILED|ERROR)/,
  /^_{3,} (.+?) _{3,}$/,
  /^(?:FAIL|ERROR): (\w+ \([\w.]+\))/, // unittest
  /^test (.+) \.\.\. FAILED/, // Cargo
  /^---- (.+) stdout ----/,
  /^not ok \d* ?(?:- )?(.+)/, // TAP
  /^#\s+Failed test '(.+)'/,
  /^\[ +FAILED +\] (\S+\.[^\s,]+)/, // GoogleTest
  /Test +#\d+: (\S+) .*\*\*\*/, // CTest
  /^(?!Tests run)(\S+) .*<<< (?:FAILURE|ERROR)/, // Surefire
  /^(\S.* > .+) FAILED$/, // Gradle
  /^- (.+) \*\*\* FAILED/, // ScalaTest
  /^Failed (\S+) \[.*s\]$/, // .NET
  /^Test Case '(.+)' failed/, // XCTest
  /^rspec \S+ # (.+)/,
  /^FAIL +(\S+ > .+)/, // Vitest
  /^(?:[✗✖✕×✘●]|\(fail\)|\d+\)) (?!\d+ (?:problem|test)|failing tests|.* did not run succ)(.+)/,
];
const DURATION = / [([][\d.]+ ?m?s[)\]]$|:$/;
const LOCATION =
  /(?:^|[\s([\]"']|file:\/\/)((?:[A-Z]:)?[\w./\\@+-]+\.[a-zA-Z]\w{0,6})(?::\[?|\(|", line | line )(\d{1,7})\b/;
const NOT_PROJECT_SOURCE =
  /node_modules|(?:site|dist)-packages|\/gems\/|\/rustc\/|\/usr\/(?:local\/)?(?:lib|go)|\/lib\/python|\(internal\/|\bat (?:org\.junit|junit|java|jdk|sun|org\.hamcrest)\.|\.(?:com|org|net|io|local):\d/;

export class FailedTests {
  readonly tests: FailedTest[] = [];
  /** Mocha numbers a failure in its tree of tests, and reports it under that number at the end. */
  readonly #numbered = new Map<number, FailedTest>();
  #current: FailedTest | undefined;
  #linesLeft = 0;

  add(text: string, role: Role, previous = ""): void {
    if (role === "passed" || role === "verdict") this.#linesLeft = 0;
    if (role === "failure" || role === "cause") this.#readName(text, previous);
    if (this.#linesLeft === 0) return;
    this.#linesLeft--;
    this.#current!.location ??= findLocation(text);
  }

  #readName(text: string, previous: string): void {
    const head = text.slice(0, INPUT_LENGTH_MAX).replace(/^\s*(?:\[[a-zA-Z]+\] +)?/, "");
    const name = NAMES.find((form) => form.test(head))
      ?.exec(head)?.[1]
      ?.replace(DURATION, "");
    if (name === undefined) return;
    this.#linesLeft = 0;
    const [, indent = "", ordinal] = /^( +)(\d{1,2})\) /.exec(text) ?? [];
    let test = indent.length === 2 ? this.#numbered.get(Number(ordinal)) : undefined;
    test ??= this.tests.find((known) => isSameTest(known.name, name));
    if (test === undefined) {
      if (this.tests.length >= FAILED_TESTS_MAX) return;
      test = { name: "", location: undefined };
      this.tests.push(test);
    }
    if (indent.length > 2) this.#numbered.set(Number(ordinal), test);
    if (name.endsWith(test.name) || (name.length > test.name.length && ordinal === undefined))
      test.name = copyText(name);
    // `go test -v` prints the messages of a test before its name.
    const isClaimed = this.#current?.location?.line === findLocation(previous)?.line;
    if (head.startsWith("--- FAIL") && previous.startsWith("    ") && !isClaimed)
      test.location ??= findLocation(previous);
    this.#current = test;
    this.#linesLeft = REPORT_LINES;
  }
}

/** Runners name a test several times, with and without its file or suite. */
function isSameTest(a: string, b: string): boolean {
  if (a.length < b.length) return isSameTest(b, a);
  return (
    a === b ||
    a.endsWith(`.py::${b.replace(/^(\w+)\./, "$1::")}`) ||
    a.endsWith(` › ${b}`) ||
    a.endsWith(` > ${b}`)
  );
}

export function findLocation(text: string): SourceLocation | undefined {
  const head = text.slice(0, INPUT_LENGTH_MAX);
  const match = LOCATION.exec(head);
  if (match === null || NOT_PROJECT_SOURCE.test(head)) return undefined;
  return { file: copyText(match[1]!), line: Number(match[2]) };
}
