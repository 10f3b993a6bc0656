// Chooses the library for each request, and never one that would go round what the application has set up.
//
// Node.js has no interface that says how fetch connects, so this file looks at its internals. Whatever it does not
// recognize counts as a proxy: the client then uses only fetch, and has no discovery.
import type { HttpExchange } from "./exchange.js";
import { fetchExchange } from "./fetch.js";
import { nodeExchange } from "./node.js";

/** Where Node's fetch and the package undici keep the global dispatcher, once they are loaded. */
const DISPATCHER = Symbol.for("undici.globalDispatcher.2");

interface Dispatcher {
  readonly dispatch?: unknown;
  readonly [key: symbol]: unknown;
}

/** What has been found out about a function or dispatcher, so that each request costs only lookups. */
const verdicts = new WeakMap<object, boolean>();

/** The way of one client's requests. */
export class Network {
  /** The client's `fetch` option. */
  readonly ownFetch: typeof fetch | undefined;
  readonly #throughFetch: HttpExchange;

  constructor(ownFetch: typeof fetch | undefined) {
    this.ownFetch = ownFetch;
    this.#throughFetch = fetchExchange(ownFetch);
  }

  /** Whether fetch is Node's own and connects to the host of a URL, as node:http does. */
  get isPlain(): boolean {
    return this.ownFetch === undefined && remembered(globalThis.fetch, isNodeFetch) && hasPlainDispatcher();
  }

  /** Whether node:http on another thread takes the same way. It follows NODE_USE_ENV_PROXY, but no dispatcher. */
  get isOpenToThreads(): boolean {
    const followsEnvironment = dispatcher()?.constructor?.name === "EnvHttpProxyAgent";
    const sharesProxy = followsEnvironment && process.env.NODE_USE_ENV_PROXY === "1";
    return this.ownFetch === undefined && (hasPlainDispatcher() || sharesProxy);
  }

  /** Prefers node:http, which takes less than half of the CPU time of fetch, and can connect to a chosen address. */
  readonly exchange: HttpExchange = (endpoint, request) => {
    const usesNode = endpoint.kind !== "configured" || this.isPlain;
    return usesNode ? nodeExchange(endpoint, request) : this.#throughFetch(endpoint, request);
  };
}

function dispatcher(): Dispatcher | undefined {
  return Reflect.get(globalThis, DISPATCHER);
}

function remembered<T extends object>(subject: T, decide: (subject: T) => boolean): boolean {
  return Object(subject) === subject && verdicts.getOrInsertComputed(subject, () => decide(subject));
}

function isNodeFetch(fetcher: object): boolean {
  return String(fetcher).includes("internal/deps/undici/undici");
}

/** Without a dispatcher, fetch will create a plain one. */
function hasPlainDispatcher(): boolean {
  const current = dispatcher();
  return (
    current === undefined || (remembered(current, isPlainAgent) && remembered(Object(current.dispatch), isOwnDispatch))
  );
}

/** Accepts limits and timeouts, but no certificates, connector, socket path or factory. */
function isPlainAgent(agent: Dispatcher): boolean {
  const options = fieldOf(agent, "options");
  const factory = fieldOf(agent, "factory");
  if (agent.constructor?.name !== "Agent" || Object(factory).name !== "defaultFactory" || !isObject(options)) {
    return false;
  }

  const isNumber = (value: unknown): boolean => value === undefined || typeof value === "number";
  const isTuning = (value: unknown): boolean =>
    isObject(value) ? Object.values(value).every(isNumber) : isNumber(value) || typeof value === "boolean";
  return Object.values(options).every(isTuning);
}

/** An interceptor or a patch replaces this method. */
function isOwnDispatch(dispatch: object): boolean {
  return String(dispatch).includes("this[kDispatch](");
}

function fieldOf(agent: Dispatcher, description: string): unknown {
  const symbol = Object.getOwnPropertySymbols(agent).find((candidate) => candidate.description === description);
  return symbol && agent[symbol];
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}
