/**
 * Tests, for `lokits doctor`, whether the ruler can reach its receivers (Alertmanagers and remote
 * write endpoints) and whether they accept its credentials. Only GET requests are sent, so no
 * alerts or samples are delivered.
 */
import { systemResolver } from "../../../adapters/cluster/dns/resolver.ts";
import type { Config } from "../../../core/config/config.ts";
import { findMembers } from "../../../core/lib/net/discovery.ts";
import { SINGLE_TENANT } from "../../../core/model/tenant.ts";
import type { AlertTarget } from "../../../core/ruler/send/alert-targets.ts";
import { type Endpoint, listContactedUrls } from "../../../core/ruler/send/endpoint.ts";
import type { WriteTarget } from "../../../core/ruler/send/remote-write-targets.ts";
import { checkResolved } from "../../../core/ruler/send/ssrf-check.ts";
import { readTenantSettings } from "../../../core/ruler/settings.ts";
import { ReceiverClient } from "../../server/ruler/receiver-client.ts";
import { failure, ok, type Probe, warning } from "./probe.ts";

/** Returns a probe for each Alertmanager and remote write endpoint. Webhooks are not probed. */
export function receiverProbes(config: Config): Probe[] {
  try {
    const { alertTargets, writeTargets } = readTenantSettings(config);
    return [
      ...alertTargets.filter(({ webhook }) => webhook === undefined).map(alertmanagerProbe),
      ...writeTargets.map(remoteWriteProbe),
    ];
  } catch (error) {
    // Report invalid ruler settings through a probe that always fails.
    return [
      {
        check: "config",
        subject: "ruler",
        fix: "correct the setting",
        run: () => Promise.reject(error),
      },
    ];
  }
}

function alertmanagerProbe({ endpoint, lookup }: AlertTarget): Probe {
  const { host, hostname, origin } = new URL(endpoint.url);
  const fix = "correct ruler.alertmanager_url (without a trailing /api/…), or start Alertmanager";
  const checkHost = async (address: string, signal: AbortSignal) => {
    const url = Object.assign(new URL(endpoint.url), { host: address });
    url.pathname = `${url.pathname.replace(/\/$/, "")}/api/v2/status`;
    const status = await getStatus({ ...endpoint, url: url.href }, {}, signal);
    const text = `${address} answers ${status}`;
    if (status === 401 || status === 403)
      return failure(text, "correct the credentials in ruler.alertmanager_client");
    // A multi-tenant Alertmanager returns 406 or 412 for an unknown tenant.
    return status < 300 || status === 406 || status === 412 ? ok(text) : failure(text, fix);
  };
  return {
    check: "alertmanager",
    subject: origin,
    fix,
    run: async (signal) => {
      // "services" means discovery through DNS SRV records. They supply the ports, so the default
      // port 0 is unused.
      const hosts =
        lookup === "services"
          ? await findMembers(`dnssrvnoa+${hostname}`, systemResolver, 0)
          : [host];
      return await Promise.all(hosts.map((address) => checkHost(address, signal)));
    },
  };
}

/**
 * Probes a remote write endpoint. It expects a POST, so a 400, 405 or 415 in response to the GET
 * counts as success.
 */
function remoteWriteProbe({ name, endpoint, headers }: WriteTarget): Probe {
  const fix = `correct the url or the credentials of the remote write client ${name}`;
  return {
    check: "remote-write",
    subject: new URL(endpoint.url).origin,
    fix,
    run: async (signal) => {
      const status = await getStatus(endpoint, headers, signal);
      const text = `GET returned ${status}`;
      if (status < 300 || [400, 405, 415].includes(status)) return [ok(text)];
      // Gateways that route by method may reject a GET and still accept samples.
      return [
        status === 403 || status === 404
          ? warning(text, `if no samples arrive, ${fix}`)
          : failure(text, fix),
      ];
    },
  };
}

async function getStatus(
  endpoint: Endpoint,
  extraHeaders: Readonly<Record<string, string>>,
  signal: AbortSignal,
): Promise<number> {
  // This throws if a host resolves to a cloud metadata address.
  for (const address of listContactedUrls(endpoint)) await checkResolved(address, systemResolver);
  const headers = {
    "x-scope-orgid": SINGLE_TENANT,
    ...Object.fromEntries(new Headers(extraHeaders)),
  };
  const response = await new ReceiverClient(endpoint.http).send("GET", endpoint.url, {
    headers,
    body: new Uint8Array(),
    signal,
  });
  await response.body?.cancel();
  return response.status;
}
