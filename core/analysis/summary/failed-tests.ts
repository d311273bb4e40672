/**
 * Collects the failed tests in a CI log. A line in a known test runner's format gives a test's
 * name. The first reference to a project source file in the lines that follow becomes that test's
 * location.
 */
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

export const MAX_FAILED_TESTS = 100;
/** How many lines after a test's name are searched for its source location. */
const LOCATION_SEARCH_LINES = 40;
const MAX_INPUT_LENGTH = 400;

/**
 * The lines with which test runners report a failure. The first capture group is the test's name.
 */
const FAILED_TEST_PATTERNS = [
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
  /^FAIL +(?:\S+ +)??(\S+ > .+)/, // Vitest
  /^(?:[✗✖✕×✘●]|\(fail\)|\d+\)) (?!\d+ (?:problem|test)|failing tests|.* did not run succ)(.+)/,
];
const TRAILING_DURATION_OR_COLON = / [([][\d.]+ ?m?s[)\]]$|:$/;
/** Vitest adds a duration without brackets to the tests that it marks with `×`. */
const VITEST_DURATION = /^(× .*) \d+ms(?: \(retry x\d+\))?$/;
/** Captures the file and line in `a.go:12`, `A.java:[12`, `a.cs(12` or `"a.py", line 12`. */
const LOCATION =
  /(?:^|[\s([\]"']|file:\/\/)((?:[A-Z]:)?[\w./\\@+-]+\.[a-zA-Z]\w{0,6})(?::\[?|\(|", line | line )(\d{1,7})\b/;
const NOT_PROJECT_SOURCE =
  /node_modules|(?:site|dist)-packages|\/gems\/|\/rustc\/|\/usr\/(?:local\/)?(?:lib|go)|\/lib\/python|\(internal\/|\bat (?:org\.junit|junit|java|jdk|sun|org\.hamcrest)\.|\.(?:com|org|net|io|local):\d/;

export class FailedTests {
  readonly tests: FailedTest[] = [];
  /**
   * Tests by Mocha's failure number. Mocha prints `1) name` twice: deeply indented in the test
   * tree, and indented by two spaces in the final report.
   */
  readonly #testsByNumber = new Map<number, FailedTest>();
  #currentTest: FailedTest | undefined;
  #locationSearchLinesLeft = 0;

  /** Processes the next log line, given its classification and the text of the line before it. */
  add(text: string, role: Role, previousLine = ""): void {
    if (role === "passed" || role === "verdict") this.#locationSearchLinesLeft = 0;
    if (role === "failure" || role === "cause") this.#readName(text, previousLine);
    if (this.#locationSearchLinesLeft === 0) return;
    this.#locationSearchLinesLeft--;
    this.#currentTest!.location ??= findLocation(text);
  }

  #readName(text: string, previousLine: string): void {
    // Remove the indentation and a tag such as `[ERROR]`.
    const head = text
      .slice(0, MAX_INPUT_LENGTH)
      .replace(/^\s*(?:\[[a-zA-Z]+\] +)?/, "")
      .replace(VITEST_DURATION, "$1");
    const name = FAILED_TEST_PATTERNS.find((pattern) => pattern.test(head))
      ?.exec(head)?.[1]
      ?.replace(TRAILING_DURATION_OR_COLON, "");
    if (name === undefined) return;
    this.#locationSearchLinesLeft = 0;
    const [, indent = "", ordinal] = /^( +)(\d{1,2})\) /.exec(text) ?? [];
    let test = indent.length === 2 ? this.#testsByNumber.get(Number(ordinal)) : undefined;
    test ??= this.tests.find((known) => isSameTest(known.name, name));
    if (test === undefined) {
      if (this.tests.length >= MAX_FAILED_TESTS) return;
      test = { name: "", location: undefined };
      this.tests.push(test);
    }
    if (indent.length > 2) this.#testsByNumber.set(Number(ordinal), test);
    // Keep the fullest form of the name. A numbered line replaces it only by adding a prefix.
    if (name.endsWith(test.name) || (name.length > test.name.length && ordinal === undefined))
      test.name = copyText(name);
    // `go test -v` prints the messages of a test before its name.
    const belongsToPreviousTest =
      this.#currentTest?.location?.line === findLocation(previousLine)?.line;
    if (head.startsWith("--- FAIL") && previousLine.startsWith("    ") && !belongsToPreviousTest)
      test.location ??= findLocation(previousLine);
    this.#currentTest = test;
    this.#locationSearchLinesLeft = LOCATION_SEARCH_LINES;
  }
}

/**
 * Returns true if two names are equal apart from a file or suite prefix. Runners print both forms.
 */
function isSameTest(a: string, b: string): boolean {
  if (a.length < b.length) return isSameTest(b, a);
  return (
    a === b ||
    // pytest prints `Class.test` in headings and `file.py::Class::test` elsewhere.
    a.endsWith(`.py::${b.replace(/^(\w+)\./, "$1::")}`) ||
    a.endsWith(` › ${b}`) ||
    a.endsWith(` > ${b}`)
  );
}

/**
 * Returns the first file and line number in the text, unless the text refers to a dependency or a
 * host and port.
 */
export function findLocation(text: string): SourceLocation | undefined {
  const head = text.slice(0, MAX_INPUT_LENGTH);
  const match = LOCATION.exec(head);
  if (match === null || NOT_PROJECT_SOURCE.test(head)) return undefined;
  return { file: copyText(match[1]!), line: Number(match[2]) };
}
