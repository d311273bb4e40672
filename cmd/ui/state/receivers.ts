/** The client of the ruler's routes for the receivers of alerts. */
import { apiFetch, getJson } from "./api.ts";

export interface Receiver {
  readonly kind: string;
  readonly address: string;
  readonly health: "ok" | "err" | "unknown";
  readonly lastDelivery?: string;
  readonly lastFailure?: string;
  readonly lastError: string;
}

interface ReceiversResponse {
  readonly data: { readonly receivers: Receiver[] };
}

export async function loadReceivers(signal: AbortSignal): Promise<Receiver[]> {
  const { data } = await getJson<ReceiversResponse>("prometheus/api/v1/alerts/receivers", signal);
  return data.receivers;
}

export async function sendTestAlert(): Promise<Receiver[]> {
  const response = await apiFetch("prometheus/api/v1/alerts/test", { method: "POST" });
  return ((await response.json()) as ReceiversResponse).data.receivers;
}
