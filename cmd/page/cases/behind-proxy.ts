/** As a company has it: sign-in, two tenants, nginx as the manual sets it up, a prefix, and plain http. */
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { freePort } from "../../../scripts/services/free-port.ts";
import { inFolder } from "../../testing/process.ts";
import { beside, eventually } from "../../testing/program.ts";
import { PLAIN_HOST } from "../testing/browser.ts";
import { inspect } from "../testing/inspect.ts";
import { push, startPageServer, streamOf } from "../testing/shop-server.ts";
import { pageTest } from "../testing/stage.ts";

const PASSWORD = "open sésame";
const TOKEN = "0123456789abcdef0123456789abcdef";

async function behindNginx(use: (outside: string, inside: string) => Promise<void>): Promise<void> {
  await inFolder(async (folder) => {
    await writeFile(join(folder, "token"), TOKEN);
    const server = await startPageServer(`
querier: {multi_tenant_queries_enabled: true}
auth:
  users: [{name: ann, password_hash: "${await Bun.password.hash(PASSWORD, { algorithm: "bcrypt", cost: 10 })}", read: [shop, bank], admin: [shop]}]
  tokens: [{name: shipper, token_file: ${folder}/token, read: ["*"], write: ["*"]}]
`);
    try {
      const manual = await readFile(new URL("../../../docs/web-ui.md", import.meta.url), "utf8");
      const location = /```nginx\n([^`]+)/
        .exec(manual)![1]!
        .replace("http://127.0.0.1:3100", server.url);
      const port = await freePort();
      const folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
        (name) => `${name}_temp_path ${name};`,
      );
      await writeFile(
        join(folder, "nginx.conf"),
        `daemon off; master_process off; pid pid; events {}
        http { access_log off; ${folders.join(" ")} server { listen 127.0.0.1:${port}; ${location} } }`,
      );
      await beside("nginx", ["-p", folder, "-c", "nginx.conf", "-e", "stderr"], async () => {
        await eventually(() => fetch(`http://127.0.0.1:${port}/logs/ready`));
        await use(`http://${PLAIN_HOST}:${port}/logs/`, server.url);
      });
    } finally {
      await server.stop();
    }
  });
}

pageTest(
  "behind nginx, signed in, with two tenants: search, live, share, delete and undo",
  ({ page, user }) =>
    behindNginx(async (outside, inside) => {
      const say = (tenant: string, line: string) =>
        push(inside, [streamOf({ app: "till" }, [line])], {
          "X-Scope-OrgID": tenant,
          Authorization: `Bearer ${TOKEN}`,
        });
      const shows = (...lines: string[]) =>
        eventually(async () =>
          assert.deepEqual(await page.locator("#lines .text").allTextContents(), lines),
        );
      await say("shop", "tea sold");
      await say("bank", "loan given");
      await user.visits(outside);
      assert.equal(await page.evaluate(() => isSecureContext), false);
      await user.writes("Name", "ann");
      await user.writes("Password", "wrong", "Enter");
      await user.sees("Name or password is wrong");
      await inspect(page, "sign-in");
      await user.presses(/^Stay signed in/);
      await user.writes("Password", PASSWORD, "Enter");
      await user.presses("till");
      await shows("tea sold");

      await user.presses("Live");
      await user.sees("Following");
      await say("bank", "loan paid");
      await say("shop", "cake sold");
      await shows("tea sold", "cake sold");

      await user.presses("Share");
      await user.presses("Copy link");
      await user.sees("link copied");
      await user.keys("Escape", "f", "Control+v");
      const link = await page.locator("#find").inputValue();
      assert.ok(link.startsWith(`${outside}#tenant=shop&q=`), link);
      await user.visits(link);
      await shows("cake sold", "tea sold");

      for (const name of ["Deletes", "New delete"]) await user.presses(name);
      await user.writes("Lines of this query", '{app="till"} |= "tea"');
      for (const name of ["Delete 1 line", "Search"]) await user.presses(name);
      await shows("cake sold");
      for (const name of ["Deletes", "Undo"]) await user.presses(name);
      await user.sees("Nothing has been deleted");
      await user.presses("ann · shop");
      await inspect(page, "tenants");
      await user.presses("bank");
      await user.sees("you need the right admin");
      await user.presses("Search");
      await shows("loan paid", "loan given");
      for (const name of ["ann · bank", "All together"]) await user.presses(name);
      await shows("cake sold", "loan paid", "loan given", "tea sold");
      await user.keys("j", "c");
      await user.sees("tea sold", "dialog");
      await user.keys("Escape");

      for (const name of [/^ann/, "Sign out", "Token"]) await user.presses(name);
      await user.writes("Token", TOKEN, "Enter");
      await user.writes("Tenant, or several as a|b", "bank", "Enter");
      await user.presses("till");
      await shows("loan paid", "loan given");
    }),
  { needs: ["nginx"], ownTab: true, expected: /status of 401/ },
);
