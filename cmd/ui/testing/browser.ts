/**
 * Launches a browser for UI tests. It can reach only localhost, and records console errors and
 * Content Security Policy violations.
 */
// Playwright's core package drives a browser without bundling one: https://playwright.dev.
import { type Browser, type BrowserContextOptions, chromium, type Page } from "playwright-core";

/** An alias of localhost that, unlike 127.0.0.1, is not a secure context. It tests plain HTTP. */
export const INSECURE_HOST = "logs.test";

export async function openBrowser(): Promise<Browser> {
  return await chromium.launch({
    executablePath: Bun.which("chromium") ?? "chromium",
    // Disable the browser's background services and DNS lookups.
    args: [
      "--disable-quic",
      "--disable-sync",
      "--disable-gpu",
      "--no-proxy-server",
      `--host-resolver-rules=MAP ${INSECURE_HOST} 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1`,
    ],
  });
}

/** The timeout is generous because the machine may be busy. */
const TIMEOUT_MS = 60_000;

export interface MonitoredPage {
  readonly page: Page;
  /** Content Security Policy violations, console errors, and requests to other hosts. */
  readonly violations: readonly string[];
}

export async function openPage(
  browser: Browser,
  options: BrowserContextOptions = {},
): Promise<MonitoredPage> {
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, ...options });
  context.setDefaultTimeout(TIMEOUT_MS);
  const page = await context.newPage();
  const violations: string[] = [];
  const record = (text: string) => violations.push(text);
  page.on("console", (message) => {
    if (message.type() === "error") record(`console: ${message.text()}`);
  });
  page.on("pageerror", (error) => record(`error: ${error.stack ?? error.message}`));
  page.on("request", (request) => {
    if (request.isNavigationRequest()) return;
    const url = new URL(request.url());
    const { host } = new URL(page.url());
    if (url.protocol !== "data:" && url.protocol !== "blob:" && url.host !== host) {
      record(`request to ${url.host}`);
    }
  });
  await page.addInitScript(() => {
    document.addEventListener("securitypolicyviolation", (event) => {
      console.error(`policy: ${event.violatedDirective} ${event.blockedURI} ${event.sample}`);
    });
  });
  return { page, violations };
}
