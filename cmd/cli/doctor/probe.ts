/**
 * The building block of `lokits doctor`, which diagnoses a deployment. A probe is one read-only
 * check, such as "can the bucket be listed?". It returns results that are ok, a warning or an
 * error; the last two come with advice on how to fix the problem.
 */
import { withTimeout } from "../../../core/lib/concurrency/timeout.ts";
import { runtime } from "../../platform/runtime.ts";

export type ProbeResult =
  | { readonly status: "ok"; readonly message: string }
  | { readonly status: "warning" | "error"; readonly message: string; readonly fix: string };

export const ok = (message: string): ProbeResult => ({ status: "ok", message });
export const warning = (message: string, fix: string): ProbeResult => ({
  status: "warning",
  message,
  fix,
});
export const failure = (message: string, fix: string): ProbeResult => ({
  status: "error",
  message,
  fix,
});

export interface Probe {
  /** The kind of check, as printed in the report. */
  readonly check:
    | "config"
    | "storage"
    | "chunk"
    | "deletes"
    | "ring"
    | "peer"
    | "cache"
    | "alertmanager"
    | "remote-write"
    | "ports"
    | "loki"
    | "oidc"
    | "ready"
    | "auth"
    | "query"
    | "metrics";
  /** The setting, store or address that is checked. */
  readonly subject: string;
  /** The suggested fix if `run` throws an error that is not in COMMON_FIXES. */
  readonly fix: string;
  /** The signal is aborted when the probe is over. */
  run(signal: AbortSignal): Promise<readonly ProbeResult[]>;
}

/** One line of the report: a result, with the check and subject that it belongs to. */
export type Finding = Pick<Probe, "check" | "subject"> & ProbeResult;

/** Suggested fixes by system or object store error code. */
const COMMON_FIXES: readonly (readonly [RegExp, string])[] = [
  [/NoCredentials/, "give this process the keys, or the service account and role, that Loki has"],
  [/ENOTFOUND|EAI_AGAIN|ESERVFAIL/, "correct the name, or run the check where the server runs"],
  [
    /UNABLE_TO_VERIFY|SELF_SIGNED|UNABLE_TO_GET_ISSUER|self.signed|unable to verify/,
    "add the CA certificate to /etc/ssl/certs, or set it in SSL_CERT_FILE or the client's CA setting",
  ],
  [/ALTNAME/, "use a host name listed in the certificate, or set the client's TLS server name"],
  [/NoSuchBucket/, "correct the name of the bucket, or create it"],
  [
    /SignatureDoesNotMatch|InvalidAccessKeyId|AuthenticationFailed/,
    "correct the key and its secret; variables in the file need -config.expand-env",
  ],
  [
    /AccessDenied|AuthorizationPermissionMismatch/,
    "allow list, get, put and delete (s3:ListBucket, s3:GetObject, s3:PutObject, s3:DeleteObject)",
  ],
];

/**
 * Runs a probe and returns its findings. A timeout or exception becomes an error finding, so this
 * never rejects.
 */
export async function runProbe(
  { check, subject, fix, run }: Probe,
  timeoutMs: number,
): Promise<Finding[]> {
  const controller = new AbortController();
  const results = await withTimeout({ clock: runtime.clock, ms: timeoutMs }, () =>
    run(controller.signal),
  ).catch((error: unknown) => [diagnoseError(error, fix)]);
  // Closes the connections that the check has left open.
  controller.abort();
  return results.map((result) => ({ check, subject, ...result }));
}

/** Converts an exception to an error result, with a specific fix if the cause is a common one. */
export function diagnoseError(error: unknown, defaultFix: string): ProbeResult {
  const { code = "", message = String(error) } = error as { code?: string; message?: string };
  const text = message.includes(code) ? message : `${code}: ${message}`;
  return failure(text, COMMON_FIXES.find(([cause]) => cause.test(text))?.[1] ?? defaultFix);
}
