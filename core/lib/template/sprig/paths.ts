/** The path and URL functions of Sprig, Go's template function library. */
import { GoError } from "../../go/go-error.ts";
import { define, type FunctionTable } from "../functions.ts";
import { isObject, type Value } from "../values.ts";

export const SPRIG_PATHS: FunctionTable = {
  base: define(["string"], ([path]) => baseName(path)),
  dir: define(["string"], ([path]) => cleanPath(path.slice(0, path.lastIndexOf("/") + 1))),
  clean: define(["string"], ([path]) => cleanPath(path)),
  ext: define(["string"], ([path]) => /\.[^./]*$/.exec(path)?.[0] ?? ""),
  isAbs: define(["string"], ([path]) => path.startsWith("/")),
  urlParse: define(["string"], ([text]) => {
    // Matches `scheme://userinfo@host/path?query#fragment`, in which every part is optional.
    const parts =
      /^(?:([A-Za-z][\w+.-]*):)?(?:\/\/(?:([^@/?#]*)@)?([^/?#]*))?([^?#]*)(?:\?([^#]*))?(?:#(.*))?$/s;
    const [, scheme = "", userinfo = "", host = "", path = "", query = "", fragment = ""] =
      parts.exec(text) ?? fail(`unable to parse url: ${text}`);
    const hostname = host.replace(/:\d*$/, "");
    // Go calls the rest of a URL such as `mailto:a@b` opaque.
    const opaque = host === "" && scheme !== "" && !path.startsWith("/") ? path : "";
    return { scheme, userinfo, host, hostname, path, query, opaque, fragment };
  }),
  urlJoin: define(["any"], ([parts]) => {
    if (!isObject(parts)) return fail("unable to join: no map");
    const field = (name: string): string => stringOrEmpty(parts[name]);
    const user = field("userinfo") === "" ? "" : `${field("userinfo")}@`;
    const authority = field("host") === "" ? "" : `//${user}${field("host")}`;
    const scheme = field("scheme") === "" ? "" : `${field("scheme")}:`;
    const query = field("query") === "" ? "" : `?${field("query")}`;
    const fragment = field("fragment") === "" ? "" : `#${field("fragment")}`;
    return scheme + authority + field("path") + query + fragment;
  }),
};

/** Returns the last element of the path: "." for an empty path, and "/" for one of only slashes. */
function baseName(path: string): string {
  if (path === "") return ".";
  return path.split("/").findLast((element) => element !== "") ?? "/";
}

function stringOrEmpty(value: Value): string {
  return typeof value === "string" ? value : "";
}

function fail(message: string): never {
  throw new GoError(message);
}

/** Resolves `.`, `..` and repeated slashes, like Go's path.Clean. */
function cleanPath(path: string): string {
  const out: string[] = [];
  const isRooted = path.startsWith("/");
  for (const part of path.split("/")) {
    if (part === "" || part === ".") continue;
    if (part !== "..") out.push(part);
    else if (out.length > 0 && out.at(-1) !== "..") out.pop();
    else if (!isRooted) out.push("..");
  }
  return (isRooted ? "/" : "") + out.join("/") || ".";
}
