/**
 * Checks that the agent delivers each line exactly once while files rotate and the agent and server
 * are killed. Exits with 1 if a line is `missing`, stored `twice`, or `invented` (stored but never
 * written).
 *
 * Usage: bun scripts/stress/agent-ledger.ts --seconds 600 --seed 7
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { runExactlyOnceTest } from "../../cmd/agent/testing/exactly-once.ts";

const { values } = parseArgs({
  options: {
    seconds: { type: "string", default: "600" },
    seed: { type: "string", default: String(Date.now() % 100_000) },
    files: { type: "string", default: "20" },
    rate: { type: "string", default: "1000" },
    "rotate-seconds": { type: "string", default: "5" },
    "kill-seconds": { type: "string", default: "8" },
    port: { type: "string", default: "0" },
  },
});
const folder = mkdtempSync(join(tmpdir(), "lokits-ledger-"));
console.log(`seed ${values.seed}, in ${folder}`);
const result = await runExactlyOnceTest({
  folder,
  seconds: Number(values.seconds),
  seed: Number(values.seed),
  files: Number(values.files),
  linesPerSecond: Number(values.rate),
  rotateSeconds: Number(values["rotate-seconds"]),
  killSeconds: Number(values["kill-seconds"]),
  port: Number(values.port),
  report: (text) => console.log(text),
});
const { missing, twice, invented, ...totals } = result;
const counts = { missing: missing.length, twice: twice.length, invented: invented.length };
console.log(JSON.stringify({ ...totals, ...counts }));
const passed =
  missing.length + twice.length + invented.length === 0 && totals.counted === totals.written;
if (passed) rmSync(folder, { recursive: true, force: true });
else console.log([...missing.slice(0, 10), ...twice.slice(0, 10), ...invented.slice(0, 10)]);
process.exit(passed ? 0 : 1);
