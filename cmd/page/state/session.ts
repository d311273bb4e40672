/** What the server says of itself and of who asks, so that nothing is offered that would be refused. */
import { signal } from "@preact/signals";
import { getJson } from "./api.ts";
import { show, view } from "./view.ts";

type Access = "read" | "write" | "admin";

export interface Session {
  readonly name?: string;
  readonly tenants: Readonly<Record<Access, readonly string[]>> & {
    readonly wanted: boolean;
    readonly several: boolean;
    readonly default?: string;
  };
  readonly parts: readonly { name: string; on: boolean; setting: string }[];
  readonly queries: readonly { name: string; query: string }[];
  readonly grafana_url?: string;
  readonly ask_above_bytes?: number;
  readonly version: string;
}

export const session = signal<Session | undefined>(undefined);

/** Chooses a tenant where the address has none and the server names some. */
export async function loadSession(): Promise<void> {
  const told = await getJson<Session>("loki/api/v1/session");
  const { wanted, default: usual, read } = told.tenants;
  const tenant = wanted
    ? view.value.tenant || usual || read.find((name) => name !== "*") || ""
    : "";
  if (tenant === view.value.tenant) {
    session.value = told;
    return;
  }
  show({ tenant }, { replace: true });
  // What is switched on differs by tenant.
  await loadSession();
}

/** The setting that would switch a part on; undefined when it is on. */
export function settingFor(
  name: "volume" | "deletes" | "patterns" | "retention",
): string | undefined {
  return session.value?.parts.find((part) => part.name === name && !part.on)?.setting;
}

export function may(access: Access): boolean {
  const tenants = session.value?.tenants[access] ?? [];
  return tenants.includes("*") || tenants.includes(view.value.tenant || "fake");
}

export function isSeveral(): boolean {
  return view.value.tenant.includes("|");
}

/** Whether a query may run without the user's consent. */
export function isWithinBudget({ bytes }: { bytes: number }, bytesMax = Infinity): boolean {
  return bytes <= Math.min(bytesMax, session.value?.ask_above_bytes ?? Infinity);
}
