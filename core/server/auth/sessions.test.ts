/** Tests when a session cookie authenticates a request. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Unavailable } from "../../model/errors.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { SimClock } from "../../sim/clock.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { listKeys } from "../../storage/store/objects/list-keys.ts";
import { EncryptedCookies } from "./encrypted-cookies.ts";
import { EndedSessions } from "./ended-sessions.ts";
import { Sessions } from "./sessions.ts";

const ORIGIN = "https://logs.example.org";
const DURATION_MS = 60_000;
const NO_PERMISSION = { read: [], write: [], admin: [] };
const SAME_ORIGIN: Record<string, string> = { "Sec-Fetch-Site": "same-origin" };

function createSessions({
  secret = "secret",
  url = ORIGIN,
  group = "team",
  nowMs = 0,
  objects = new MemoryObjectStore(),
  clock = Object.assign(new SimClock(), { nowMs: () => nowMs }),
} = {}) {
  const uiUrl = new URL(url);
  const groups = [{ ...NO_PERMISSION, name: group, read: ["shop"] }];
  const settings = {
    uiUrl,
    durationMs: DURATION_MS,
    nameClaim: "sub",
    groupsClaim: "groups",
    allowedDomains: [],
    assumesVerified: false,
    base: NO_PERMISSION,
    groups,
  };
  const ended = new EndedSessions({ objects, clock, logger: NOOP_LOGGER });
  return new Sessions(settings, new EncryptedCookies(secret, uiUrl, clock), ended);
}

async function issueCookie(): Promise<string> {
  const { cookie } = await createSessions().start({ claims: { sub: "ann", groups: ["team"] } });
  return cookie.split(";")[0]!;
}

async function accepts(
  sessions: Sessions,
  cookie: string,
  headers = SAME_ORIGIN,
): Promise<boolean> {
  const request = new Request(ORIGIN, { headers: { ...headers, Cookie: `other=1; ${cookie}` } });
  return (await sessions.authenticate(request)) !== undefined;
}

test("a session is rejected after it expires, or if the secret, site URL or group name changes", async () => {
  const cookie = await issueCookie();
  assert.equal(await accepts(createSessions({ nowMs: DURATION_MS - 1 }), cookie), true);
  for (const change of [
    { nowMs: DURATION_MS },
    { secret: "rotated" },
    { url: "https://other.example.org" },
    { group: "renamed" },
  ]) {
    assert.equal(await accepts(createSessions(change), cookie), false, JSON.stringify(change));
  }
});

test("a changed or truncated cookie is rejected", async () => {
  const cookie = await issueCookie();
  const sessions = createSessions();
  // The last base64 group can have bits that carry no data.
  for (let index = 0; index < cookie.length - 4; index++) {
    const start = cookie.slice(0, index);
    const replacement = cookie[index] === "A" ? "B" : "A";
    assert.equal(await accepts(sessions, start + replacement + cookie.slice(index + 1)), false);
    assert.equal(await accepts(sessions, start), false);
  }
});

test("a session cookie is ignored on requests and WebSockets from other origins", async () => {
  const cookie = await issueCookie();
  const cases: [Record<string, string>, boolean][] = [
    [{ "Sec-Fetch-Site": "none" }, true],
    [{ "Sec-Fetch-Site": "same-site" }, false],
    [{ "Sec-Fetch-Site": "cross-site", "X-Requested-With": "lokits" }, false],
    [{ "X-Requested-With": "lokits" }, true],
    [{}, false],
    [{ Upgrade: "websocket", Origin: ORIGIN }, true],
    [{ Upgrade: "websocket", Origin: "https://wiki.example.org" }, false],
    [{ Upgrade: "websocket" }, false],
  ];
  for (const [headers, expected] of cases) {
    assert.equal(
      await accepts(createSessions(), cookie, headers),
      expected,
      JSON.stringify(headers),
    );
  }
});

test("a sign-out reaches other replicas, also after an outage, and its record expires", async () => {
  let nowMs = 0;
  const clock = Object.assign(new SimClock(), { nowMs: () => nowMs, ticksMs: () => nowMs });
  const objects = new MemoryObjectStore();
  const [one, other] = [createSessions({ objects, clock }), createSessions({ objects, clock })];
  const end = (cookie: string) =>
    one.end(new Request(ORIGIN, { headers: { ...SAME_ORIGIN, Cookie: cookie } }));
  const [first, second] = [await issueCookie(), await issueCookie()];
  assert.equal(await accepts(other, first), true);
  await end(first);
  nowMs += 5000;
  assert.deepEqual([await accepts(other, first), await accepts(other, second)], [false, true]);

  const { list } = objects;
  objects.list = () => assert.fail("the store is down");
  await end(second);
  nowMs += 5000;
  assert.deepEqual([await accepts(other, first), await accepts(one, second)], [false, false]);
  await assert.rejects(accepts(createSessions({ objects, clock }), first), Unavailable);
  objects.list = list;
  nowMs += 5000;
  assert.deepEqual([await accepts(one, second), await accepts(other, second)], [false, false]);

  nowMs += DURATION_MS;
  await end((await one.start({ claims: { sub: "ann", groups: ["team"] } })).cookie.split(";")[0]!);
  assert.equal((await listKeys(objects, "")).length, 1);
});
