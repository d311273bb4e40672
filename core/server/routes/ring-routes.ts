/**
 * The status pages of the hash rings, as HTML or JSON. A ring lists the processes that run one
 * role, and a member's tokens are its positions on the ring. GET shows the members, and POST
 * removes ("forgets") one.
 */
import { computeOwnership } from "../../cluster/ring/ownership.ts";
import { type BodyReadDeps, readForm } from "../http/form.ts";
import { escapeHtml, STATUS_PAGE_HEADERS } from "../http/html.ts";
import { parseRequestUrl } from "../http/request-url.ts";
import { JSON_TYPE, jsonResponse } from "../http/responses.ts";
import { type Route, type RouteCall, type RouteDoc, route } from "../http/route.ts";
import { MEMBERSHIP_GROUP, parameter, textResponseDoc } from "../http/route-docs.ts";
import type { HttpSettings, RingMember, RingView, Services } from "../http/services.ts";

const FORGET = parameter("forget", "The member to remove from the ring.");
const TOKENS = parameter("tokens", "`true` shows tokens.", { type: "boolean" });
const FACTS = parameter(
  "facts",
  "`true` adds what `lokits doctor` compares to the JSON of `/ring`.",
  { type: "boolean" },
);

const RING_ROUTE_DOC: RouteDoc = {
  ...MEMBERSHIP_GROUP,
  summary: "Members of a ring, as a page or with `Accept: application/json` as JSON.",
  parameters: [TOKENS, FACTS, FORGET],
  responses: {
    200: { text: "The members.", type: "text/html" },
    302: { text: "The member was removed." },
  },
};

/** Creates one route per entry of `rings`. A string entry says why that ring is not in use. */
export function ringRoutes({ rings = {}, clock }: Services, settings: HttpSettings): Route[] {
  return Object.entries(rings).map(([path, ring]) => ({
    ...RING_ROUTE_DOC,
    path,
    methods: {
      GET: ({ request }: RouteCall) =>
        typeof ring === "string"
          ? unusedRingResponse(ring)
          : statusResponse(ring, request, clock.nowMs()),
      POST: (call: RouteCall) =>
        typeof ring === "string"
          ? unusedRingResponse(ring)
          : handleForget(ring, call, { clock, settings }),
    },
  }));
}

export const MEMBERLIST_DOC = {
  anyMethod: true,
  ...MEMBERSHIP_GROUP,
  summary: "Memberlist status.",
  responses: {
    200: textResponseDoc("The status page, or a notice that memberlist is not used."),
  },
} as const;

/** The fallback route of a process without memberlist. */
export const NO_MEMBERLIST: Route = route(
  ["GET"],
  "/memberlist",
  () =>
    new Response("This instance doesn't use memberlist.", {
      headers: { "Content-Type": "text/plain; charset=utf-8" },
    }),
  MEMBERLIST_DOC,
);

function unusedRingResponse(reason: string): Response {
  return htmlResponse(`<h1>Ring Status</h1><p>${escapeHtml(reason)}</p>`);
}

async function statusResponse(ring: RingView, request: Request, nowMs: number): Promise<Response> {
  const { searchParams } = parseRequestUrl(request);
  const members = ring.members();
  if (request.headers.get("accept")?.includes("application/json")) {
    // Loki's JSON calls the members "shards".
    const shards = members.map(toMemberJson);
    const facts = searchParams.get("facts") === "true" ? await ring.collectFacts?.() : undefined;
    const text = JSON.stringify({ shards, now: formatIsoTime(nowMs), members: facts });
    return jsonResponse(text, JSON_TYPE.noCharset);
  }
  const withTokens = searchParams.get("tokens") === "true";
  const canForget = ring.forget !== undefined;
  return htmlResponse(renderMembers(members, { canForget, withTokens, nowMs }));
}

export function htmlResponse(body: string, title = "Ring Status"): Response {
  return new Response(
    `<!DOCTYPE html><html><head><meta charset="UTF-8"><title>${title}</title></head><body>${body}</body></html>\n`,
    { headers: STATUS_PAGE_HEADERS },
  );
}

async function handleForget(
  ring: RingView,
  { request }: RouteCall,
  bodyDeps: BodyReadDeps,
): Promise<Response> {
  const id = (await readForm(request, bodyDeps)).get("forget");
  if (id !== "") await ring.forget?.(id);
  // The redirect reloads the same page with GET.
  return new Response(null, { status: 302, headers: { Location: "#" } });
}

function toMemberJson(member: RingMember): Readonly<Record<string, unknown>> {
  return {
    id: member.id,
    state: member.state,
    address: member.address,
    timestamp: formatIsoTime(member.heartbeatMs),
    registered_timestamp: formatIsoTime(member.registeredMs),
    zone: member.zone,
    tokens: member.tokens,
  };
}

const COLUMNS = [
  "Instance ID",
  "Availability Zone",
  "State",
  "Address",
  "Registered At",
  "Last Heartbeat",
  "Tokens",
  "Ownership",
  "Actions",
];

function renderMembers(
  members: readonly RingMember[],
  { canForget, withTokens, nowMs }: { canForget: boolean; withTokens: boolean; nowMs: number },
): string {
  const shares = computeOwnership(members);
  const rows = members.map((member, index) => {
    const cells = [
      member.id,
      member.zone,
      member.state,
      member.address,
      formatIsoTime(member.registeredMs),
      formatIsoTime(member.heartbeatMs),
      String(member.tokens.length),
      `${(shares[index]! * 100).toFixed(1)}%`,
    ].map((text) => `<td>${escapeHtml(text)}</td>`);
    const button = canForget
      ? `<button name="forget" value="${escapeHtml(member.id)}" type="submit">Forget</button>`
      : "";
    const tokens = withTokens
      ? `<tr><td colspan="${COLUMNS.length}">${member.tokens.join(" ")}</td></tr>`
      : "";
    return `<tr>${cells.join("")}<td>${button}</td></tr>${tokens}`;
  });
  const head = COLUMNS.map((name) => `<th>${name}</th>`).join("");
  return (
    `<h1>Ring Status</h1><p>Current time: ${formatIsoTime(nowMs)}</p><form action="" method="POST">` +
    `<table border="1"><thead><tr>${head}</tr></thead><tbody>${rows.join("")}</tbody></table></form>`
  );
}

/** Heartbeats have a resolution of one second, so a zero fraction is omitted. */
function formatIsoTime(ms: number): string {
  return new Date(ms).toISOString().replace(".000Z", "Z");
}
