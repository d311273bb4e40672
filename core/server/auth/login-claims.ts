/** Checks the claims of an OpenID Connect login, and explains why they give no groups. */
import { quote } from "../../lib/go/quote.ts";
import type { Claims, VerifiedLogin } from "../../ports/authentication.ts";
import {
  getClaim,
  getVerification,
  isUnverified,
  lacksEntraVerification,
  lacksVerification,
  selectTrusted,
} from "./claims.ts";

export interface LoginClaimSettings {
  readonly nameClaim: string;
  readonly groupsClaim: string;
  /** Whether an address counts as verified if the provider does not say. */
  readonly assumesVerified: boolean;
  /** In lower case. If not empty, only accounts of these domains may log in. */
  readonly allowedDomains: readonly string[];
}

const GOOGLE_ISSUER = /^(https:\/\/)?accounts\.google\.com$/;

/** UserInfo is required if it can change the permissions, and optional if it only adds the name. */
export function needsUserInfo(
  claims: Claims,
  { nameClaim, groupsClaim, allowedDomains }: LoginClaimSettings,
): "required" | "optional" | "no" {
  const isIncomplete = (name: string) =>
    (name !== "" && getClaim(claims, name) === undefined) || lacksVerification(claims, name);
  const lacksDomain = allowedDomains.length > 0 && findDomain(claims) === undefined;
  if (isIncomplete(groupsClaim) || lacksDomain) return "required";
  return isIncomplete(nameClaim) ? "optional" : "no";
}

/** Returns the domain that the provider vouches for, in lower case. */
export function findDomain(claims: Claims): string | undefined {
  const { hd: hostedDomain, email, iss: issuer } = claims;
  if (typeof hostedDomain === "string") return hostedDomain.toLowerCase();
  // A personal Google account can have a verified company address, also after its owner has left.
  if (GOOGLE_ISSUER.test(String(issuer))) return undefined;
  if (typeof email !== "string" || getVerification(claims, "email") !== true) return undefined;
  return /^[^@]+@([^@]+)$/.exec(email)?.[1]?.toLowerCase();
}

/** Returns the known reason why the groups claim is missing, with its remedy. */
export function explainMissingGroups(
  { claims, userInfoError }: VerifiedLogin,
  settings: Pick<LoginClaimSettings, "groupsClaim" | "assumesVerified">,
): string | undefined {
  const { groupsClaim } = settings;
  if (groupsClaim === "" || getClaim(selectTrusted(claims, settings), groupsClaim) !== undefined)
    return undefined;
  if (lacksEntraVerification(claims, groupsClaim))
    return "Microsoft Entra ID does not say whether the address is verified; add the optional claim xms_edov to the application's ID token";
  if (isUnverified(claims, groupsClaim))
    return `the provider has not verified the claim ${quote(groupsClaim)}; verify it there`;
  if (getClaim(claims, groupsClaim) !== undefined)
    return `the provider has not verified the claim ${quote(groupsClaim)}, or does not say so; if its users cannot choose it, set auth.oidc.assume_email_verified`;
  if (getClaim(claims, `_claim_names.${groupsClaim}`) !== undefined || "hasgroups" in claims)
    return "the provider omitted the groups because the user has too many (group overage); let it send only the groups assigned to the application, or use app roles with auth.oidc.groups_claim: roles";
  return (
    userInfoError && `the ID token lacks the claim ${quote(groupsClaim)}, and ${userInfoError}`
  );
}
