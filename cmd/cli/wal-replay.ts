/**
 * `lokits wal-replay DIR`: prints the lines in an ingester's write-ahead log (WAL), checks it for
 * corruption, or writes its lines to a bucket.
 */

import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { ArgsDef } from "citty";
import { LocalWalDisk } from "../../adapters/disk/log-disk.ts";
import { withWalSnapshot } from "../../adapters/disk/wal-snapshot.ts";
import { readWalLines, type WalLine } from "../../core/ingest/ingester/wal-lines.ts";
import { type CompiledMatcher, compileMatcher, matchesAll } from "../../core/lib/labels/matcher.ts";
import { pluralize } from "../../core/lib/text/pluralize.ts";
import { IdentityFile } from "../../core/storage/wal/identity-file.ts";
import { FORMAT_GUARD } from "../../core/storage/wal/layout.ts";
import type { Damage } from "../../core/storage/wal/segment-reader.ts";
import { stderrLogger } from "../platform/logger.ts";
import { runtime } from "../platform/runtime.ts";
import { tryParseQuery } from "../query/user-query.ts";
import { openWritableBuckets } from "../stores/open-buckets.ts";
import { flushWal } from "../stores/unflushed-lines.ts";
import { expandAngleSelectors } from "../terminal/angle-selectors.ts";
import { type Flags, rejectFlags, UsageError } from "../terminal/flags.ts";
import { LineFormat } from "../terminal/line-format.ts";
import { reportOmissions } from "../terminal/omissions.ts";
import { Output } from "../terminal/output.ts";
import { defineFlagCommand } from "./define-command.ts";
import { buildLineOptions, LINE_FORMAT_ARGS } from "./query/query-flags.ts";

const args: ArgsDef = {
  dir: { type: "positional", description: "WAL directory", required: true },
  selector: {
    type: "positional",
    description: "Print only the streams that match this selector",
    required: false,
  },
  verify: {
    type: "boolean",
    description: "Print no lines; on damage, print its location, store nothing and exit with 1",
  },
  store: { type: "string", description: "Bucket to store the lines in", valueHint: "BUCKET" },
  "config.file": {
    type: "string",
    description: "Loki's configuration, for the schema of --store",
    valueHint: "FILE",
  },
  "org-id": { type: "string", description: "Only this tenant's lines", valueHint: "ID" },
  ...LINE_FORMAT_ARGS,
};

export const command = defineFlagCommand({
  description: `Print, verify or store a lokits or Loki write-ahead log

Examples:
  lokits wal-replay /var/loki/wal '{app="shop"}' --output jsonl
  lokits wal-replay /var/loki/wal --verify
  lokits wal-replay /var/loki/wal --store file:///srv/loki`,
  args,
  run: walReplay,
});

async function walReplay(flags: Flags): Promise<number> {
  const [dir = "", selector] = flags.positionals;
  rejectFlags(flags, ["stdin"], "on a WAL");
  if (!flags.wasPassed("store")) rejectFlags(flags, ["config.file"], "without --store");
  if (selector !== undefined) rejectFlags(flags, ["store", "verify"], "with a selector");
  const matchers = selector === undefined ? [] : parseWalSelector(selector);
  const names = existsSync(dir) ? readdirSync(dir) : [];
  // A WAL consists of numbered segments and of checkpoints named `checkpoint.N`.
  if (!names.some((name) => /^(checkpoint\.)?\d+$/.test(name))) {
    const hint = names.includes("wal") ? `: did you mean ${join(dir, "wal")}?` : "";
    throw new Error(`${dir} contains no WAL${hint}`);
  }
  const expected = await new IdentityFile(new LocalWalDisk(dir), stderrLogger("warn")).load();
  const damages: Damage[] = [];
  const onDamage = (damage: Damage) => {
    damages.push(damage);
    console.error(`damage: ${damage.segment} at ${damage.offset}: ${damage.kind}: ${damage.what}`);
  };

  const store = flags.text("store");
  const tenant = flags.text("org-id");
  const verify = flags.isEnabled("verify");
  const storeIn = async (store: string) => {
    const logger = stderrLogger("warn");
    const { buckets, schema } = await openWritableBuckets({
      store,
      config: flags.text("config.file"),
      logger,
    });
    const options = { schema, logger, tenant, onDamage, expected };
    const lines = await withWalSnapshot(dir, (disk) => flushWal(disk, buckets, options));
    console.error(`${pluralize(lines, "line")} stored in ${store}`);
    if (tenant === undefined && names.includes(FORMAT_GUARD))
      console.error(`to start Loki or lokits before 0.7.0 there, move ${dir} away or empty it`);
    // A crash leaves a torn tail, whose lines were never acknowledged.
    return damages.some(({ kind }) => kind !== "torn") ? 1 : 0;
  };
  if (store !== undefined && !verify) return await storeIn(store);
  const output = new Output();
  const format = new LineFormat({ ...buildLineOptions(flags), repeatsCommonLabels: true });
  if (!verify) for (const text of format.header()) await output.line(text);
  let count = 0;
  const visit = async (lines: Iterable<WalLine>) => {
    for (const entry of lines) {
      if (tenant !== undefined && entry.tenant !== tenant) continue;
      if (!matchesAll(matchers, entry.labels)) continue;
      count++;
      if (verify) continue;
      for (const text of format.formatEntries([entry], [])) await output.line(text);
    }
  };
  const report = await withWalSnapshot(dir, (disk) =>
    readWalLines(disk, visit, { onDamage, expected, codecs: runtime.codecs }),
  );
  await output.flush();
  reportOmissions(flags, { hasFolded: format.hasFolded });
  console.error(
    `${pluralize(count, "line")} in ${pluralize(report.records, "record")} of ${report.segments} segments, ${report.bytes} bytes; ` +
      `${report.corrupt} damaged records, ${report.torn} torn tails, ${report.holes} holes`,
  );
  if (store === undefined) return damages.some(({ kind }) => verify || kind !== "torn") ? 1 : 0;
  // With both --verify and --store, the pass above only checked the WAL. A second pass stores it.
  if (damages.length === 0) return await storeIn(store);
  throw new Error(
    "the WAL is damaged and nothing was stored; omit --verify to store the intact lines",
  );
}

function parseWalSelector(text: string): CompiledMatcher[] {
  const expr = tryParseQuery(expandAngleSelectors(text));
  if (expr?.kind !== "log" || expr.stages.length > 0)
    throw new UsageError(
      `expected a selector such as {app="x"} but got ${text}; to filter the lines, pipe them into lokits query`,
    );
  return expr.matchers.map(compileMatcher);
}
