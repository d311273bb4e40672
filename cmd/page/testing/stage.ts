/** What all tests of the page share: one browser and tab, one server with the shop's hour and an archive of three days ago. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import type { Page } from "playwright-core";
import { without } from "../../testing/program.ts";
import { openBrowser, openPage } from "./browser.ts";
import { push, shopStreams, startPageServer, streamOf } from "./shop-server.ts";
import { User } from "./user.ts";

export const MINUTE = 60_000;
export const SHOP = '{namespace="shop"}';

const CONFIG = `
auth_enabled: false
limits_config:
  allow_structured_metadata: true
  volume_enabled: true
  retention_period: 30d
  retention_stream: [{selector: '{pod="archive-1"}', period: 2d}]
page:
  ask_above: 2MB
  grafana_url: http://grafana.test/?datasource=logs
  queries: [{name: No health checks, query: '{app="web"} != "GET"'}]
`;

export interface Stage {
  readonly page: Page;
  readonly user: User;
  readonly url: string;
  /** The end of the shop's hour, Unix milliseconds. */
  readonly endMs: number;
  /** Loads the page with a query over the shop's hour, or what `more` of the address says, and waits for the answer. */
  open(query: string, more?: Readonly<Record<string, string>>): Promise<void>;
}

interface TestOptions {
  readonly byKeyboard?: boolean;
  /** Errors of the console that belong to the test. */
  readonly expected?: RegExp;
  readonly needs?: readonly string[];
  /** For a test that changes its tab for good. */
  readonly ownTab?: boolean;
}

const TAB = { timezoneId: "UTC", permissions: ["clipboard-read", "clipboard-write"] };
let shared: ReturnType<typeof setUp> | undefined;

async function setUp() {
  const endMs = Math.floor(Date.now() / MINUTE) * MINUTE;
  const [server, browser] = await Promise.all([startPageServer(CONFIG), openBrowser()]);
  const archive = (pod: string, length: number) =>
    streamOf(
      { app: "archive", pod },
      Array.from({ length }, (_, at) => `copied ${at} ${"block ".repeat(160)}`),
      endMs - 3 * 1440 * MINUTE,
    );
  await push(server.url, [archive("archive-0", 2000), archive("archive-1", 500)]);
  await fetch(`${server.url}/flush`, { method: "POST" });
  await push(server.url, shopStreams(endMs));
  return { server, browser, endMs, tab: await openPage(browser, TAB) };
}

after(
  async () => {
    const { browser, server } = (await shared) ?? {};
    await Promise.all([browser?.close(), server?.stop()]);
  },
  { timeout: 2 * MINUTE },
);

/** It fails on whatever the browser complains of, too. */
export function pageTest(
  name: string,
  run: (stage: Stage) => Promise<void>,
  options: TestOptions = {},
): void {
  const { byKeyboard = false, expected, needs = [], ownTab = false } = options;
  test(name, { skip: without("chromium", ...needs), timeout: 10 * MINUTE }, async () => {
    shared ??= setUp();
    const {
      server: { url },
      browser,
      endMs,
      tab,
    } = await shared;
    const { page, wrongs } = ownTab ? await openPage(browser, TAB) : tab;
    const user = new User(page, byKeyboard);
    const open: Stage["open"] = async (q, more) => {
      const address = new URLSearchParams({
        q,
        from: `${endMs - 60 * MINUTE}000000`,
        to: `${endMs}000000`,
        ...more,
      });
      await user.visits(`${url}/#${String(address).replaceAll("+", "%20")}`);
      await page.locator("main[data-phase=ready], main.screen .card").first().waitFor();
    };
    const before = wrongs.length;
    try {
      await run({ page, user, url, endMs, open });
      assert.deepEqual(
        wrongs.slice(before).filter((text) => !expected?.test(text)),
        [],
      );
    } catch (error) {
      console.error(
        wrongs.slice(before),
        JSON.stringify(
          (await page.locator("body").innerText()).replace(/(?<=^.{700}).*(?=.{500}$)/s, " … "),
        ),
      );
      throw error;
    } finally {
      await (ownTab ? page.context().close() : page.evaluate(() => localStorage.clear()));
    }
  });
}

/** Something that people come for: done by mouse, and again by keyboard alone. */
export function job(
  name: string,
  run: (stage: Stage) => Promise<void>,
  options: TestOptions = {},
): void {
  pageTest(`${name}, by mouse`, run, options);
  pageTest(`${name}, by keyboard`, run, { ...options, byKeyboard: true });
}

/** `14:05` */
export function clockOf(ms: number): string {
  return new Date(ms).toISOString().slice(11, 16);
}
