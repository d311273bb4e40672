/** Tests what `query` and `tail` show on a pseudo-terminal. */
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { stripColours } from "../../../core/lib/log-format/unwrap.ts";
import { lokits, pushLines } from "../../testing/process.ts";
import { onTerminal } from "../../testing/terminal.ts";
import { useSources } from "../../testing/three-sources.ts";

const startMs = Math.floor(Date.now() / 1000) * 1000 - 600_000;
const iso = (second: number) => new Date(startMs + second * 1000).toISOString();
const ns = (second: number) => BigInt(startMs + second * 1000) * 1_000_000n;
const TRACE = [
  "java.lang.IllegalStateException: no stock",
  "\tat java.base/java.util.Optional.orElseThrow(Optional.java:403)",
  "\tat com.shop.Stock.reserve(Stock.java:41)",
  "\tat com.shop.Orders.create(Orders.java:17)",
  "\tat java.base/java.lang.Thread.run(Thread.java:833)",
];
const sources = useSources([
  [ns(0), `${iso(0)} INFO ready`],
  [ns(1), `${iso(1)} ERROR order failed`],
  ...TRACE.map((line, row) => [ns(1) + BigInt(row + 1), line] as const),
]);

before(async () => {
  const fields = { order: "A-1001", customer: "佐藤さん", path: "/api/v2/orders/checkout" };
  const paid = JSON.stringify({ ts: iso(2), level: "warn", msg: "slow payment", ...fields });
  await pushLines(sources.url, { env: "prod", app: "決済", pod: "a" }, [[ns(2), paid]]);
  await pushLines(sources.url, { env: "prod", app: "web", pod: "b" }, [
    [ns(3), `${iso(3)} ERROR order failed\n${TRACE.join("\n")}`],
    [ns(4), "\x1b[32mINFO\x1b[0m \x1b]0;title\x07done\x07\x08\x1b[2J\x1b[8m"],
  ]);
});

const PROD = '{env="prod"}';
const show = async (args: string[], options = {}) => {
  const source = args.includes(sources.file) ? [] : ["--addr", sources.url];
  const shown = await onTerminal([...args, "-z", "UTC", ...source], options);
  // The lines are of yesterday if the test runs just after midnight.
  return shown.replace(/^.*-- \w{3} \d{4}-.*\n/gm, "");
};
const FOLDED_TRACE = `  | java.lang.IllegalStateException: no stock
  |   at com.shop.Stock.reserve(Stock.java:41) (+3 lines)`;
const HINT = "Only the last hour. For more: --since 1d, -o pretty\n";
const time = (second: number, length = 8) => iso(second).slice(11, 11 + length);
const EXPECTED = {
  80: `${time(2)} WARN  決済 slow payment order=A-1001 customer=佐藤さん
                    path=/api/v2/orders/checkout pod=a
${time(3)} ERROR web  order failed pod=b
${FOLDED_TRACE}
${time(4)} INFO  web  done^G^H pod=b
`,
  160: `${time(2, 12)} WARN  決済 slow payment order=A-1001 customer=佐藤さん path=/api/v2/orders/checkout pod=a
${time(3, 12)} ERROR web  order failed pod=b
${FOLDED_TRACE}
${time(4, 12)} INFO  web  done^G^H pod=b
`,
};

for (const columns of [80, 160] as const)
  test(`${columns} columns show time, level, service, message and fields, the newest last`, async () => {
    assert.equal(await show(["query", PROD], { columns }), EXPECTED[columns] + HINT);
    const coloured = await show(["query", PROD], { columns, env: {} });
    assert.equal(stripColours(coloured), EXPECTED[columns] + HINT);
    assert.ok(coloured.includes("\x1b[31mERROR") && !coloured.includes("\x1b[8m"));
  });

test("tail shows the same form, without the URL", async () => {
  const shown = await show(["tail", PROD], { columns: 160, until: /done.*pod=b\r\n.*pretty\r\n/s });
  assert.equal(shown, `${EXPECTED[160]}Traces are folded. For more: -o pretty\n`);
});

test("matches are highlighted and never folded, and parsed fields are not repeated", async () => {
  const frame = await show(["query", `${PROD} |= "Orders.create"`], { env: {} });
  assert.ok(frame.includes("com.shop.\x1b[1;7mOrders.create\x1b[22;27m(Orders.java:17)"), frame);
  assert.equal(await show(["query", `${PROD} | json`, "-q"], { columns: 160 }), EXPECTED[160]);
});

test("a trace whose lines are separate entries is folded too", async () => {
  for (const args of [['{app="shop"}'], ["{}", sources.file]])
    assert.ok((await show(["query", ...args])).includes(`order failed\n${FOLDED_TRACE}\n`));
});

test("a limit keeps the newest lines, and --backward puts them first", async () => {
  assert.match(await show(["query", PROD, "--limit", "2"]), /^\S+ ERROR.*INFO/s);
  assert.match(await show(["query", PROD, "--limit", "0"]), /^\S+ WARN.*ERROR.*INFO/s);
  assert.match(await show(["query", PROD, "--backward"]), /^\S+ INFO.*ERROR.*WARN/s);
});

test("an explicit format is kept, and a search prints its LogQL only with --format", async () => {
  assert.match(await show(["query", PROD, "-o", "default", "-q"]), /^\S+Z \{app="web"/);
  assert.match(await show(["query", PROD, "-o", "pretty"]), /Z ERROR web .*Thread\.run/s);
  const env = { LOKI_ADDR: sources.url, NO_COLOR: "1" };
  assert.doesNotMatch(await onTerminal(["query", "level=error"], { env }), /detected_level/);
  assert.match(await onTerminal(["query", "level=error", "--format"], { env }), /detected_level/);
  assert.match((await lokits(["query", PROD], { env })).stdout, /^\S+ \{app="web"/);
});
