/**
 * `lokits demo --serve`: runs a temporary server that is preloaded with sample logs and one
 * alerting rule.
 */

import { spawn } from "node:child_process";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fetchWithTransport } from "../../platform/network.ts";
import { serve } from "../serve/serve.ts";
import { generateShopLogs } from "./shop-logs.ts";

const RULES = `groups:
  - name: shop
    interval: 10s
    rules:
      - alert: PaymentsFailing
        expr: sum by (app) (count_over_time({app="payments"} |= "error" [1h])) > 50
        annotations: {summary: More than 50 payments failed in the last hour}
`;

export async function serveDemo(listen: string): Promise<number> {
  // Clear LOKITS_* settings from the environment, so that demo data cannot end up in a real
  // server's store.
  for (const name of Object.keys(process.env)) {
    if (/^LOKITS_(?!DEBUG$|LAUNCHER$)/.test(name)) delete process.env[name];
  }
  const folder = await mkdtemp(join(tmpdir(), "lokits-demo-"));
  try {
    await mkdir(join(folder, "rules/fake"), { recursive: true });
    await writeFile(join(folder, "rules/fake/demo.yaml"), RULES);
    const flags = [
      `--listen=${listen}`,
      `--data-dir=${join(folder, "data")}`,
      `--store=${join(folder, "chunks")}`,
      `-common.storage.filesystem.rules-directory=${join(folder, "rules")}`,
      "--retention=30d",
      "-log.level=error",
    ];
    return await serve(flags, async (url) => {
      await pushSampleLogs(url);
      console.log(`The demo is at ${url}/\nCtrl+C stops it and removes its data.`);
      if (process.stdout.isTTY) openBrowser(url);
    });
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

async function pushSampleLogs(url: string): Promise<void> {
  const streams = generateShopLogs(Date.now()).map(({ labels, entries }) => ({
    stream: Object.fromEntries(labels),
    values: entries.map(({ time, line }) => [String(time), line]),
  }));
  const response = await fetchWithTransport(`${url}/loki/api/v1/push`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ streams }),
  });
  if (!response.ok) throw new Error(`the demo's lines were rejected: ${await response.text()}`);
}

/**
 * Tries to open the URL in a browser. Failures are ignored, because the URL has already been
 * printed.
 */
function openBrowser(url: string): void {
  const openers: Record<string, string> = { darwin: "open", win32: "explorer" };
  spawn(openers[process.platform] ?? "xdg-open", [url], { stdio: "ignore", detached: true })
    .on("error", () => {})
    .unref();
}
