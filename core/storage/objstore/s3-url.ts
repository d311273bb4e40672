/**
 * Parses the URL with which Loki's configuration can name an S3 bucket:
 *
 *     s3://KEY:SECRET@eu-west-1/bucket          a region of AWS
 *     s3://KEY:SECRET@host.with.dot:port/bucket an endpoint over http
 *     https://KEY:SECRET@endpoint.host/bucket   an endpoint over https
 *     s3:///bucket                              AWS, region and keys from elsewhere
 *
 * Key and secret are URL-escaped.
 */
import { BadRequest } from "../../model/errors.ts";

export interface StaticKeys {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

export interface S3Url {
  readonly endpoint: string | undefined;
  readonly region: string | undefined;
  readonly bucket: string;
  readonly keys: StaticKeys | undefined;
}

/** The placeholder region for a custom endpoint when none is configured. */
const DUMMY_REGION = "dummy";

/** The credentials end at the last "@", because secrets often contain an unescaped "/". */
const URL_PATTERN = /^([a-z][a-z0-9+.-]*):\/\/(?:(.*)@)?([^@/?#]*)(?:\/([^?#]*))?/i;

/**
 * Parses a bucket URL. Throws BadRequest; the message omits the URL because it may contain a
 * secret.
 */
export function readS3Url(text: string, defaultRegion?: string): S3Url {
  const [, scheme = "", userInfo, host = "", path = ""] = text.match(URL_PATTERN) ?? [];
  const lowerScheme = scheme.toLowerCase();
  if (lowerScheme !== "s3" && lowerScheme !== "http" && lowerScheme !== "https") {
    throw new BadRequest(
      `the URL of an S3 bucket has the scheme "${lowerScheme}", want s3 or https`,
    );
  }
  // A host without a dot or port in an `s3://` URL is a region name.
  const isEndpoint = lowerScheme !== "s3" || /[.:]/.test(host);
  const protocol = lowerScheme === "https" ? "https" : "http";
  return {
    endpoint: isEndpoint ? `${protocol}://${host}` : undefined,
    region: isEndpoint ? (defaultRegion ?? DUMMY_REGION) : host || undefined,
    bucket: decodeComponent(path.replace(/^\/+|\/+$/g, "")),
    keys: userInfo === undefined ? undefined : parseKeys(userInfo),
  };
}

function parseKeys(userInfo: string): StaticKeys | undefined {
  const colon = userInfo.indexOf(":");
  const [id, secret] =
    colon < 0 ? [userInfo, ""] : [userInfo.slice(0, colon), userInfo.slice(colon + 1)];
  if (id === "" && secret === "") return undefined;
  if (id === "" || secret === "") {
    throw new BadRequest("must supply both an Access Key ID and Secret Access Key or neither");
  }
  return { accessKeyId: decodeComponent(id), secretAccessKey: decodeComponent(secret) };
}

function decodeComponent(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw new BadRequest("the URL of an S3 bucket has an invalid % escape");
  }
}
