import { InvalidRequestError, UnavailableError } from "./errors.js";
import { ResponseTimeout } from "./timeout.js";
import { abortable, sleep } from "./wait.js";

/** The shortest time between two calls of the token function. */
const REFRESH_INTERVAL_MS = 250;

/** A bearer token, or a function that returns a new one. */
export type Token = string | (() => string | Promise<string>);

/** Holds the bearer token and replaces it. */
export class TokenSource {
  readonly #refresh: Exclude<Token, string> | undefined;
  readonly #timeoutMs: number;
  #current = "";
  #refreshing: Promise<string> | undefined;
  /** When `refreshIfAging` replaces the token, by the wall clock. */
  #agingAt = Number.POSITIVE_INFINITY;
  #refreshedAt = Number.NEGATIVE_INFINITY;

  constructor(token: Token | undefined, timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
    if (typeof token === "function") {
      this.#refresh = token;
    } else if (token) {
      this.#current = checkToken(token);
    }
  }

  /** Whether a rejected token can be replaced. */
  get refreshable(): boolean {
    return this.#refresh !== undefined;
  }

  /** The latest token, or "" if there is none. */
  get current(): string {
    return this.#current;
  }

  /** Returns the token to use instead of a missing or rejected one. Concurrent callers share one refresh. */
  async replace(rejected: string, signal: AbortSignal | undefined): Promise<string> {
    if (this.#refresh === undefined || this.#current !== rejected) {
      return this.#current;
    }

    this.#refreshing ??= this.#fetch(this.#refresh).finally(() => {
      this.#refreshing = undefined;
    });
    return abortable(this.#refreshing, signal);
  }

  /** Replaces a JWT in the background once half of its time has passed. After a failure, the token stays in use. */
  refreshIfAging(): void {
    if (Date.now() >= this.#agingAt) {
      this.#agingAt = Number.POSITIVE_INFINITY;
      this.replace(this.#current, undefined).catch(() => {});
    }
  }

  async #fetch(refresh: Exclude<Token, string>): Promise<string> {
    const waitMs = this.#refreshedAt + REFRESH_INTERVAL_MS - performance.now();
    if (waitMs > 0) {
      await sleep(waitMs);
    }

    const timeout = new AbortController();
    const expire = (): void => timeout.abort(new Error(`no result in ${this.#timeoutMs} ms`));
    const timer = new ResponseTimeout(expire, this.#timeoutMs);
    try {
      this.#current = checkToken(await abortable(Promise.resolve(refresh()), timeout.signal));
      return this.#current;
    } catch (cause) {
      throw new UnavailableError("the token function failed; see this error's cause", { code: "token_refresh", cause });
    } finally {
      timer.clear();
      this.#agingAt = halfwayToExpiry(this.#current);
      this.#refreshedAt = performance.now();
    }
  }
}

/** Returns infinity for a token that is not a JWT, never expires, or has expired. */
function halfwayToExpiry(token: string): number {
  try {
    const claims = JSON.parse(Buffer.from(token.split(".")[1] ?? "", "base64url").toString());
    const leftMs = claims.exp * 1000 - Date.now();
    return leftMs > 0 ? Date.now() + leftMs / 2 : Number.POSITIVE_INFINITY;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

/** Refuses what cannot be a header value, because the error of fetch would quote it. */
function checkToken(token: unknown): string {
  // A token file usually ends with a newline.
  const trimmed = typeof token === "string" ? token.trim() : "";
  if (!/^[ -~]+$/.test(trimmed)) {
    throw new InvalidRequestError("the token must be a non-empty string of printable ASCII characters");
  }
  return trimmed;
}
