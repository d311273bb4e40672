/**
 * The fixture shared by all UI tests: one browser tab, and one server with an hour of demo shop
 * logs and a three-day-old archive.
 */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import type { Page } from "playwright-core";
import { skipIfMissing } from "../../testing/external-programs.ts";
import { openBrowser, openPage } from "./browser.ts";
import { createStream, push, shopStreams, startUiServer } from "./server.ts";
import { User } from "./user.ts";

export const MINUTE_MS = 60_000;
/** The selector that matches all demo shop logs. */
export const ALL_SHOP_LOGS = '{namespace="shop"}';

const CONFIG = `
auth_enabled: false
limits_config:
  allow_structured_metadata: true
  volume_enabled: true
  retention_period: 30d
  retention_stream: [{selector: '{pod="archive-1"}', period: 2d}]
page:
  ask_above: 2MB
  links: [{name: Open order, field: order, url: "https://orders.test/{{order}}?app={{app}}"}]
  grafana_url: http://grafana.test/?datasource=logs
  queries: [{name: No health checks, query: '{app="web"} != "GET"'}]
`;

export interface Fixture {
  readonly page: Page;
  readonly user: User;
  readonly url: string;
  /** The end of the demo hour, in Unix milliseconds. */
  readonly endMs: number;
  /**
   * Opens a query over the demo hour and waits for the result. `params` overrides URL parameters.
   */
  open(query: string, params?: Readonly<Record<string, string>>): Promise<void>;
}

interface TestOptions {
  readonly byKeyboard?: boolean;
  /** Console errors that the test causes on purpose. */
  readonly expectedErrors?: RegExp;
  /** External programs that the test requires. The test is skipped if one is missing. */
  readonly requiredPrograms?: readonly string[];
  /**
   * Runs the test in a new tab. Use this if the test changes the tab in a way that would affect
   * later tests.
   */
  readonly usesNewTab?: boolean;
}

const TAB_OPTIONS = { timezoneId: "UTC", permissions: ["clipboard-read", "clipboard-write"] };
let shared: ReturnType<typeof setUp> | undefined;

async function setUp() {
  const endMs = Math.floor(Date.now() / MINUTE_MS) * MINUTE_MS;
  const [server, browser] = await Promise.all([startUiServer(CONFIG), openBrowser()]);
  // Each archive line has about 1 kB, so the 2,500 lines exceed the `ask_above` size of 2 MB.
  const archive = (pod: string, length: number) =>
    createStream(
      { app: "archive", pod },
      Array.from({ length }, (_, index) => `copied ${index} ${"block ".repeat(160)}`),
      endMs - 3 * 1440 * MINUTE_MS,
    );
  await push(server.url, [archive("archive-0", 2000), archive("archive-1", 500)]);
  await fetch(`${server.url}/flush`, { method: "POST" });
  await push(server.url, shopStreams(endMs));
  return { server, browser, endMs, tab: await openPage(browser, TAB_OPTIONS) };
}

after(
  async () => {
    const { browser, server } = (await shared) ?? {};
    await Promise.all([browser?.close(), server?.stop()]);
  },
  { timeout: 2 * MINUTE_MS },
);

/** Defines a UI test, which also fails on unexpected console errors and policy violations. */
export function uiTest(
  name: string,
  run: (fixture: Fixture) => Promise<void>,
  options: TestOptions = {},
): void {
  const { byKeyboard = false, expectedErrors, requiredPrograms = [], usesNewTab = false } = options;
  test(name, {
    skip: skipIfMissing("chromium", ...requiredPrograms),
    timeout: 10 * MINUTE_MS,
  }, async () => {
    shared ??= setUp();
    const {
      server: { url },
      browser,
      endMs,
      tab,
    } = await shared;
    const { page, violations } = usesNewTab ? await openPage(browser, TAB_OPTIONS) : tab;
    const user = new User(page, { byKeyboard });
    const open: Fixture["open"] = async (query, params) => {
      const fragment = new URLSearchParams({
        q: query,
        from: `${endMs - 60 * MINUTE_MS}000000`,
        to: `${endMs}000000`,
        ...params,
      });
      await user.visit(`${url}/#${String(fragment).replaceAll("+", "%20")}`);
      await page.locator("main[data-phase=ready] .card, main.screen .card").first().waitFor();
    };
    const earlierViolationCount = violations.length;
    try {
      await run({ page, user, url, endMs, open });
      assert.deepEqual(
        violations.slice(earlierViolationCount).filter((text) => !expectedErrors?.test(text)),
        [],
      );
    } catch (error) {
      const pageText = await page.locator("body").innerText();
      const excerpt =
        pageText.length > 1200 ? `${pageText.slice(0, 700)} … ${pageText.slice(-500)}` : pageText;
      console.error(violations.slice(earlierViolationCount), JSON.stringify(excerpt));
      throw error;
    } finally {
      await (usesNewTab ? page.context().close() : page.evaluate(() => localStorage.clear()));
    }
  });
}

/** Tests a user task twice: with the mouse, and with the keyboard alone. */
export function mouseAndKeyboardTest(
  name: string,
  run: (fixture: Fixture) => Promise<void>,
  options: TestOptions = {},
): void {
  uiTest(`${name}, by mouse`, run, options);
  uiTest(`${name}, by keyboard`, run, { ...options, byKeyboard: true });
}

/** Formats a Unix millisecond timestamp as UTC hours and minutes, such as `14:05`. */
export function formatHourMinute(ms: number): string {
  return new Date(ms).toISOString().slice(11, 16);
}
