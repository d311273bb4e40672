/** Sprig's functions over paths and addresses. */
import { GoError } from "../../go/go-error.ts";
import { define, type FunctionTable } from "../functions.ts";
import { isObject, type Value } from "../values.ts";

export const SPRIG_PATHS: FunctionTable = {
  base: define(["string"], ([path]) =>
    path === "" ? "." : (path.replace(/\/+$/, "").split("/").at(-1) ?? "") || "/",
  ),
  dir: define(["string"], ([path]) => cleaned(path.slice(0, path.lastIndexOf("/") + 1))),
  clean: define(["string"], ([path]) => cleaned(path)),
  ext: define(["string"], ([path]) => /\.[^./]*$/.exec(path)?.[0] ?? ""),
  isAbs: define(["string"], ([path]) => path.startsWith("/")),
  urlParse: define(["string"], ([text]) => {
    const parts =
      /^(?:([A-Za-z][\w+.-]*):)?(?:\/\/(?:([^@/?#]*)@)?([^/?#]*))?([^?#]*)(?:\?([^#]*))?(?:#(.*))?$/s;
    const [, scheme = "", userinfo = "", host = "", path = "", query = "", fragment = ""] =
      parts.exec(text) ?? fail(`unable to parse url: ${text}`);
    const hostname = host.replace(/:\d*$/, "");
    const opaque = host === "" && scheme !== "" && !path.startsWith("/") ? path : "";
    return { scheme, userinfo, host, hostname, path, query, opaque, fragment };
  }),
  urlJoin: define(["any"], ([parts]) => {
    if (!isObject(parts)) return fail("unable to join: no map");
    const of = (name: string): string => textIn(parts[name]);
    const user = of("userinfo") === "" ? "" : `${of("userinfo")}@`;
    const authority = of("host") === "" ? "" : `//${user}${of("host")}`;
    const scheme = of("scheme") === "" ? "" : `${of("scheme")}:`;
    const query = of("query") === "" ? "" : `?${of("query")}`;
    const fragment = of("fragment") === "" ? "" : `#${of("fragment")}`;
    return scheme + authority + of("path") + query + fragment;
  }),
};

function textIn(value: Value): string {
  return typeof value === "string" ? value : "";
}

function fail(message: string): never {
  throw new GoError(message);
}

function cleaned(path: string): string {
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
