// Where a route leads, and how its requests are addressed.

import { isIP } from "node:net";
import { InvalidRequestError } from "../errors.js";

/** How to write special characters in a URL. */
export const ESCAPING = "percent-encode any password: @ as %40, / as %2F, ? as %3F, # as %23 and a comma as %2C";

/** Where a URL points. */
export interface Server {
  readonly host: string;
  readonly port: number;
}

/** The address of one route. */
export interface Endpoint {
  /** Whether it is one of the client's URLs, one address of such a URL's name, or from the list of brokers. */
  readonly kind: "configured" | "resolved" | "learned";
  /** Names the route in responses, errors and logs. It has no secret. */
  readonly url: string;
  /** The base URL of requests, without credentials or a trailing slash. */
  readonly base: string;
  readonly scheme: "http" | "https";
  /** The host and port of `base`. */
  readonly server: Server;
  /** The IP address to connect to. Without one, the host is resolved as usual. */
  readonly dial: string | undefined;
  /** The Host header of requests. */
  readonly authority: string;
  /** The path of `base`, or "". */
  readonly path: string;
  /** Set if `base` may be the beginning of a password, which a comma has divided. */
  readonly isSecret: boolean;
  /** The URL's user name and password for basic authentication, or "". */
  readonly basicCredentials: string;
  /** The host of the configured URL that has led to this route. */
  readonly configuredHost: string;
}

/** Returns the endpoints of a client's URLs. An entry with an @ but no scheme may be the rest of those before it. */
export function configuredEndpoints(texts: readonly string[]): Endpoint[] {
  const isRest = (text: string): boolean => /@/.test(text) && !/^\s*https?:\/\//i.test(text);
  return texts.map((text, i) => configured(text, texts.slice(i + 1).some(isRest) ? `broker ${i + 1}` : undefined));
}

/** Returns the endpoint that reaches a configured one at one address of its name. */
export function resolvedEndpoint(parent: Endpoint, address: string): Endpoint {
  return { ...parent, kind: "resolved", url: `${parent.url} (${address})`, dial: address };
}

/** Returns the endpoint of a broker's advertised URL, which `source` has listed with its own scheme. */
export function learnedEndpoint(source: Endpoint, advertised: string): Endpoint {
  const { scheme, configuredHost } = source;
  const url = new URL(advertised);
  const server = serverOf(url);
  const endpoint: Endpoint = {
    kind: "learned",
    url: advertised,
    base: advertised,
    scheme,
    server,
    dial: undefined,
    authority: url.host,
    path: "",
    isSecret: false,
    basicCredentials: "",
    configuredHost,
  };

  const needsConfiguredName = scheme === "https" && !isName(server.host) && isName(configuredHost);
  if (!needsConfiguredName) {
    return endpoint;
  }

  const base = `https://${configuredHost}:${server.port}`;
  const authority = new URL(base).host;
  return { ...endpoint, base, authority, server: { host: configuredHost, port: server.port }, dial: server.host };
}

/** Returns the host, without brackets, and the port of a URL. */
export function serverOf(url: URL): Server {
  const defaultPort = url.protocol === "https:" ? 443 : 80;
  return { host: url.hostname.replace(/^\[|\]$/g, ""), port: Number(url.port) || defaultPort };
}

/** Reports whether a host is a name rather than an IP address. */
export function isName(host: string): boolean {
  return isIP(host) === 0;
}

/** `alias` replaces a secret address. */
function configured(text: string, alias: string | undefined): Endpoint {
  const url = parseUrl(text);
  const path = url.pathname.replace(/\/+$/, "");
  const server = serverOf(url);

  // fetch refuses a URL with credentials, so they go into a header.
  const credentials = url.username || url.password ? `${url.username}:${url.password}` : "";
  const bytes = credentials.replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));

  return {
    kind: "configured",
    url: alias ?? url.origin + path,
    base: url.origin + path,
    scheme: url.protocol === "https:" ? "https" : "http",
    server,
    dial: undefined,
    authority: url.host,
    path,
    isSecret: alias !== undefined,
    basicCredentials: btoa(bytes),
    configuredHost: server.host,
  };
}

/** No error quotes the text, which may have a password. */
function parseUrl(text: string): URL {
  const trimmed = typeof text === "string" ? text.trim() : "";
  const absolute = trimmed.includes("://") ? trimmed : `http://${trimmed}`;
  if (!URL.canParse(absolute)) {
    throw new InvalidRequestError(`a broker URL is invalid; use http://host:port, and ${ESCAPING}`);
  }

  const url = new URL(absolute);
  if (url.protocol !== "http:" && url.protocol !== "https:") {
    throw new InvalidRequestError("a broker URL must begin with http:// or https://");
  }
  if (url.search || url.hash || url.pathname.includes("@")) {
    throw new InvalidRequestError(`a broker URL must not have a query or fragment; ${ESCAPING}`);
  }
  return url;
}
