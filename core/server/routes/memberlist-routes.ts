/** The `/memberlist` status page lists the gossip members and the keys of their shared store. */

import { toDialAddress } from "../../cluster/memberlist/peer-address.ts";
import type { GossipNode } from "../../cluster/memberlist/state.ts";
import { RING_CODEC } from "../../cluster/ring/gossip-store.ts";
import type { Clock } from "../../ports/clock.ts";
import { escapeHtml } from "../http/html.ts";
import { type Route, route } from "../http/route.ts";
import { htmlResponse, MEMBERLIST_DOC } from "./ring-routes.ts";

export interface MemberlistView {
  readonly member: { nodes(): readonly GossipNode[]; readonly healthScore: number };
  readonly store: { keys(): readonly string[] };
}

export function memberlistRoutes({ member, store }: MemberlistView, clock: Clock): Route[] {
  const page = () => {
    const nodes = [...member.nodes()].sort((a, b) => (a.name < b.name ? -1 : 1));
    const members = nodes.map(({ name, address, state, incarnation }) => [
      name,
      toDialAddress(address),
      state,
      String(incarnation),
    ]);
    const keys = store.keys().map((key) => [key, RING_CODEC]);
    const now = new Date(clock.nowMs()).toISOString();
    const body =
      `<h1>Memberlist Status</h1><p>Current time: ${now}</p>` +
      `<ul><li>Health Score: ${member.healthScore} (lower = better, 0 = healthy)</li>` +
      `<li>Members: ${nodes.length}</li></ul>` +
      `<h2>KV Store</h2>${renderTable(["Key", "Codec"], keys)}` +
      `<h2>Memberlist Cluster Members</h2>${renderTable(["Name", "Address", "State", "Incarnation"], members)}`;
    return htmlResponse(body, "Memberlist Status");
  };
  return [route(["GET"], "/memberlist", page, MEMBERLIST_DOC)];
}

function renderTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const renderRow = (tag: string, cells: readonly string[]) =>
    `<tr>${cells.map((cell) => `<${tag}>${escapeHtml(cell)}</${tag}>`).join("")}</tr>`;
  const lines = rows.map((cells) => renderRow("td", cells)).join("");
  return `<table border="1"><thead>${renderRow("th", head)}</thead><tbody>${lines}</tbody></table>`;
}
