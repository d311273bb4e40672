/**
 * Each query recorded against Loki 2.9.1 and 3.7.6 (fixtures/golden) must parse, or fail with
 * Loki's error text.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { GOLDEN } from "../../../fixtures/golden/recordings.ts";
import { ParseError } from "./errors.ts";
import { parseQuery } from "./parse.ts";
import { prettyExpr } from "./pretty.ts";
import { printExpr } from "./print.ts";

interface RecordedResponse {
  readonly status: number;
  readonly body: unknown;
}

interface Recording extends RecordedResponse {
  readonly id: string;
  readonly path: string;
  readonly params: Readonly<Record<string, unknown>>;
  /** The response of the other Loki version, which is also accepted. */
  readonly alt?: RecordedResponse;
}

test("parseQuery() agrees with every recorded response", () => {
  const recordings = ["answers.json", "answers-3x.json"].flatMap(readRecordings);
  const withQuery = recordings.filter(({ params }) => typeof params["query"] === "string");
  assert.ok(withQuery.length > 300);
  for (const recording of withQuery) {
    const query = recording.params["query"] as string;
    const actualError = getParseError(query);
    const expected = [recording, ...(recording.alt ? [recording.alt] : [])].map(getRecordedError);
    const isNul = query.startsWith("\0"); // Loki reports a stale column for this error.
    const matchesLoki = isNul
      ? actualError?.endsWith("invalid character NUL")
      : expected.includes(actualError);
    assert.ok(matchesLoki, `${recording.id}: got ${actualError}, want ${expected.join(" or ")}`);
    if (actualError === undefined)
      assert.deepEqual(parseQuery(printExpr(parseQuery(query))), parseQuery(query));
  }
});

test("prettyExpr() agrees with every recorded format_query", () => {
  const formatted = readRecordings("answers.json").filter(
    ({ path, status }) => path.endsWith("/format_query") && status === 200,
  );
  assert.ok(formatted.length > 0);
  for (const { params, body } of formatted) {
    const { data } = body as { data: string };
    assert.equal(prettyExpr(parseQuery(params["query"] as string)), data);
  }
});

function readRecordings(name: string): Recording[] {
  return JSON.parse(readFileSync(join(GOLDEN, name), "utf8"));
}

/** Returns the recorded parse error. Stage compilation errors occur later and are excluded. */
function getRecordedError({ status, body }: RecordedResponse): string | undefined {
  if (status !== 400) return undefined;
  const text = typeof body === "string" ? body : (body as { error: string }).error;
  return text.startsWith("parse error") && !text.startsWith("parse error : stage")
    ? text.trim()
    : undefined;
}

function getParseError(query: string): string | undefined {
  try {
    parseQuery(query);
    return undefined;
  } catch (error) {
    if (error instanceof ParseError) return error.message.trim();
    throw error;
  }
}
