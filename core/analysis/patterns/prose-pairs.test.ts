import assert from "node:assert/strict";
import { test } from "node:test";
import { scanLogfmtPairs } from "../../lib/log-format/line-fields.ts";
import { sanitizeName } from "../../logql/stages/sanitize.ts";
import { isProsePair } from "./prose-pairs.ts";

for (const [line, names] of [
  ["timed out (total=10, idle=0, waiting=3).", ""],
  ["saved Order{id=7; paid=true} for [user=ann zone=b]", ""],
  ["GET /search?q=shoes took=3ms", "took"],
  ['INFO placed shard=pg-1 call=f(x) ids=[1,2] note="a,"', "shard call ids note"],
  ["level=info tags=a,b, face=:)", "level tags face"],
  ["run --quota=5% @t=1 5xx=2 _id=3", "--quota @t 5xx _id"],
] as const) {
  test(`the fields of ${line} are "${names}"`, () => {
    const fields = [...scanLogfmtPairs(line)].filter(
      ([name, value]) => !isProsePair(sanitizeName(name), value, line),
    );
    assert.equal(fields.map(([name]) => name).join(" "), names);
  });
}
