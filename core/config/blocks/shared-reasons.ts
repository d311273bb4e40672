/**
 * lokits accepts some Loki settings without acting on them, and warns that they have no effect.
 * These are the explanations that the warnings of several configuration blocks share.
 */

export const UNUSED_BY_BACKEND_CLIENTS = "calls to index gateways and the compactor do not use it";
export const UNUSED_BY_SCHEDULING = "query scheduling needs no such setting";
export const IPV6_ALWAYS_ON =
  "IPv6 is always on, and is advertised for an interface that has no IPv4 address";
