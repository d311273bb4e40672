/** Tests single sign-on with a real browser, a real OpenID Connect provider and a real server. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import type { Page } from "playwright-core";
import {
  startOidcProvider,
  WITHOUT_OIDC_PROVIDER,
} from "../../scripts/integration/oidc-provider.ts";
import { skipIfMissing } from "../testing/external-programs.ts";
import { inProcessCluster } from "../testing/in-process-cluster.ts";
import { openBrowser, openPage } from "../ui/testing/browser.ts";
import { createStream, push } from "../ui/testing/server.ts";

const QUERY = encodeURIComponent('{team=~".+"}');
const SIGN_IN_BUTTON = { name: "Sign in with single sign-on" };
const skip = WITHOUT_OIDC_PROVIDER || skipIfMissing("chromium");

async function assertShowsOwnLines(page: Page): Promise<void> {
  await page.getByText("a line of shop").first().waitFor();
  assert.equal(await page.getByText("a line of bank").count(), 0);
}

/** Opens a tail from the page, and returns its first frame or "rejected". */
function tailFrom(page: Page, uiUrl: string): Promise<string> {
  const readFrame = (url: string) =>
    new Promise<string>((resolve) => {
      const socket = new WebSocket(url);
      socket.onmessage = ({ data }) => {
        resolve(data);
        socket.close();
      };
      socket.onclose = () => resolve("rejected");
    });
  return page.evaluate(readFrame, `${uiUrl.replace("http", "ws")}loki/api/v1/tail?query=${QUERY}`);
}

test("a user logs in, keeps the session in new tabs and over a restart, and logs out", {
  skip,
}, async () => {
  await using cluster = await inProcessCluster(["all"], {
    common: { replication_factor: 1 },
    server: { http_path_prefix: "/logs" },
  });
  const { http } = await cluster.load("all");
  const uiUrl = `http://127.0.0.1:${http.port}/logs/`;
  using provider = await startOidcProvider(uiUrl);
  const auth = {
    oidc: { ...provider.settings, ui_url: uiUrl, session_secret: "s".repeat(32) },
    groups: [{ name: "shop", read: ["*"], selectors: ['{team="shop"}'] }],
    tokens: [{ sha256: createHash("sha256").update("agent").digest("hex"), write: ["*"] }],
  };
  await cluster.start("all", { auth });
  const streams = ["shop", "bank"].map((team) => createStream({ team }, [`a line of ${team}`]));
  await push(uiUrl, streams, { Authorization: "Bearer agent" });

  await using browser = await openBrowser();
  const { page } = await openPage(browser);
  const searchUrl = `${uiUrl}#q=${QUERY}`;
  await page.goto(searchUrl);
  const login = page.waitForRequest(/auth\/login/);
  await page.getByRole("button", SIGN_IN_BUTTON).click();
  assert.equal(new URL((await login).url()).search, "");
  // The next four steps use the provider's login and consent pages.
  await page.locator("[name=login]").fill("shop");
  await page.locator("[name=password]").fill("any");
  await page.getByRole("button", { name: "Sign-in" }).click();
  await page.getByRole("button", { name: "Continue" }).click();
  await assertShowsOwnLines(page);
  // Scripts cannot read the session cookie.
  assert.doesNotMatch(await page.evaluate(() => document.cookie), /lokits/);
  assert.match(await tailFrom(page, uiUrl), /a line of shop/);

  // The other screens show nothing of the whole tenant, and no errors.
  for (const [screen, text] of [
    ["Server", "Only users who can read the whole tenant"],
    ["Storage", "Retention covers the whole tenant"],
    ["Deletes", "Deletes cover the whole tenant"],
  ] as const) {
    await page.goto(`${uiUrl}#screen=${screen.toLowerCase()}`);
    await page.getByText(text).waitFor();
    assert.doesNotMatch(await page.locator("main").innerText(), /since startup|X-Prom|bank/);
  }
  await page.goto(searchUrl);

  // A page on another port is the same site, so the browser attaches the cookie to its requests.
  const tab = await page.context().newPage();
  await tab.goto(`${provider.settings.issuer}/.well-known/openid-configuration`);
  assert.equal(await tailFrom(tab, uiUrl), "rejected");
  // A logout request from that foreign page must not end the session.
  await tab.evaluate(async (url) => {
    await fetch(url, { method: "POST", mode: "no-cors", credentials: "include" }).catch(() => {});
  }, `${uiUrl}auth/logout`);
  await tab.goto(searchUrl);
  await assertShowsOwnLines(tab);

  await cluster.stop("all");
  await cluster.start("all", { auth });
  await page.reload();
  await assertShowsOwnLines(page);

  await page.getByRole("button", { name: "shop@example.org" }).click();
  await page.getByRole("button", { name: "Sign out" }).click();
  await page.getByRole("button", { name: "Yes, sign me out" }).click();
  await page.getByRole("button", SIGN_IN_BUTTON).waitFor();
  await tab.reload();
  await tab.getByRole("button", SIGN_IN_BUTTON).click();
  // The provider asks for the password again, so its session has ended too.
  await tab.locator("[name=password]").waitFor();
});
