/** Builds S3 request URLs, in path style or virtual-hosted style. */
import { RemoteFailure } from "../../../core/storage/objstore/failure.ts";
import { resolveS3Origin, type S3Settings } from "../../../core/storage/objstore/s3-settings.ts";
import { escapePath, escapeText } from "./sign.ts";

export type Query = Readonly<Record<string, string>>;

/** Returns the URL of an object, or of the bucket itself if `key` is empty. */
export function buildUrl(
  settings: S3Settings,
  region: string,
  { bucket, key }: { bucket: string; key: string },
  query: Query,
): URL {
  const base = resolveS3Origin(settings, region);
  // URL parsing resolves "." and ".." segments, so such a key would address a different object.
  if (/(^|\/)\.\.?(\/|$)/.test(key))
    throw new RemoteFailure("InvalidKey", 400, 'a key must have no "." or ".." part');
  const root = settings.pathStyle
    ? `${base}/${escapeText(bucket)}`
    : base.replace("://", `://${bucket}.`);
  const parts = Object.entries(query).map(([name, value]) => `${name}=${escapeText(value)}`);
  const text = parts.length === 0 ? "" : `?${parts.join("&")}`;
  return new URL(`${root}/${escapePath(key)}${text}`);
}
