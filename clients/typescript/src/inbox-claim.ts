/** The life of one claimed inbox row: renewal, the handler's transaction, and completion or failure. */
import { LeaseLostError, UnavailableError } from "./errors.js";
import { BEGIN, type InboxClient, type Session, type Sessions, sqlState, unlessAborted } from "./inbox-session.js";
import type { InboxTable } from "./inbox-table.js";
import { parseJson } from "./json.js";
import { sleep } from "./wait.js";
import { DeadLetter, describe, requestedOutcome } from "./worker/outcomes.js";

const MAX_RETRY_DELAY_MS = 300_000;
const NO_SUCH_CURSOR = "34000";
const TRANSACTION_ABORTED = "25P02";

// PostgreSQL evaluates a held cursor at commit, so a commit fails until the worker has closed this one.
// The setting makes the server abandon a running statement, and its locks, when the worker closes the connection.
const BEGIN_HANDLER = `${BEGIN};
  declare waggle_inbox_guard cursor with hold for
    select ('an inbox handler must not commit; the worker does that' || left(random()::text, 0))::int;
  select set_config('client_connection_check_interval', '1000', true)
    where current_setting('client_connection_check_interval', true) = '0' and version() like '%linux%'`;

/**
 * Returns the statements that commit a claim and begin the handler's transaction. They form one request, so that a held
 * event loop cannot come between the claim and its lock. The TCP settings end that lock if the worker's host vanishes.
 */
export function commitAndBegin(table: InboxTable, id: string, leaseMs: number): string {
  if (!table.locksRows) {
    return `commit; ${BEGIN_HANDLER}`;
  }

  const probeSeconds = Math.ceil(leaseMs / 4000);
  return `commit; ${BEGIN_HANDLER}; ${table.lock(id)};
    set local tcp_keepalives_idle = ${probeSeconds};
    set local tcp_keepalives_interval = ${probeSeconds};
    set local tcp_keepalives_count = 3`;
}

/** A claimed row. */
export interface InboxMessage<T = unknown> {
  /** The row's ID, as text. */
  readonly id: string;
  /** The key by which the inbox drops duplicates. */
  readonly idempotencyKey: string;
  /** Rows of one aggregate run in order. */
  readonly aggregateId: string | undefined;
  /** The event type that the source found. */
  readonly eventType: string | undefined;
  /** The X-Correlation-Id header or a generated value, if the table has that column. */
  readonly correlationId: string | undefined;
  /** The stored headers. */
  readonly headers: Readonly<Record<string, string>>;
  /** The parsed payload. An integer outside the safe range is a bigint. */
  readonly data: T;
  /** The number of this attempt, from 1. */
  readonly attempt: number;
  /** Aborts when the transaction has been rolled back: the claim or the connection is lost, or the stop timed out. */
  readonly signal: AbortSignal;
}

/** Processes a message. Its writes on `tx` commit together with the row's completion. It must not end `tx`. */
export type InboxHandler<T, C> = (tx: C, message: InboxMessage<T>) => unknown;

/** What a claim needs from its worker. */
export interface ClaimContext<T, C extends InboxClient> {
  handler: InboxHandler<T, C>;
  table: InboxTable;
  sessions: Sessions<C>;
  leaseMs: number;
  maxAttempts: number;
  retryDelayMs: number;
  pollIntervalMs: number;
  /** Aborts when the stop has timed out. */
  abandon: AbortSignal;
  warn(event: string, error: unknown, row?: { id: string; attempt: number }): void;
}

/** A row that this worker has claimed. */
export class Claim<T, C extends InboxClient> {
  readonly #context: ClaimContext<T, C>;
  readonly #session: Session<C>;
  readonly #row: string[];
  readonly #id: string;
  readonly #token: string;
  readonly #attempt: number;
  readonly #cancellation = new AbortController();

  /** Takes the result of the claim statement, and a session that has run `commitAndBegin`. */
  constructor(context: ClaimContext<T, C>, session: Session<C>, row: string[]) {
    this.#context = context;
    this.#session = session;
    this.#row = row;
    this.#id = row[0] ?? "";
    this.#token = row[1] ?? "";
    this.#attempt = Number(row[7]) + 1;
  }

  /** Completes the row or records its failure. `claimedAt` is the monotonic time before the claim was sent. */
  async process(claimedAt: number): Promise<void> {
    try {
      const message = this.#decode();
      await this.#call(message, claimedAt);
      await this.#complete();
    } catch (failure) {
      await this.#session.rollback();
      await this.#fail(failure);
    }
  }

  #decode(): InboxMessage<T> {
    if (this.#attempt > this.#context.maxAttempts) {
      throw new DeadLetter("the claim expired on the last attempt");
    }

    const [, , idempotencyKey = "", aggregateId, eventType, payload = "", headerText = "", , correlationId] = this.#row;
    const headers = parseColumn("headers", headerText) ?? {};
    if (typeof headers !== "object" || Array.isArray(headers) || Object.values(headers).some(isNotString)) {
      throw new DeadLetter("the headers column is not an object of strings");
    }

    return {
      id: this.#id,
      idempotencyKey,
      aggregateId: aggregateId || undefined,
      eventType: eventType || undefined,
      correlationId: correlationId || undefined,
      headers: headers as Record<string, string>,
      data: parseColumn("payload", payload) as T,
      attempt: this.#attempt,
      signal: this.#cancellation.signal,
    };
  }

  /** Runs the handler and renews the claim meanwhile. */
  async #call(message: InboxMessage<T>, claimedAt: number): Promise<void> {
    const { abandon, handler } = this.#context;
    abandon.throwIfAborted();

    const finished = new AbortController();
    void this.#renew(claimedAt, finished.signal);
    this.#session.onError = (cause) => {
      this.#cancel(new UnavailableError("the handler's connection to PostgreSQL failed", { cause }));
    };

    try {
      await unlessAborted(Promise.resolve(handler(this.#session.client, message)), abandon);
      if (abandon.aborted) {
        this.#cancel(abandon.reason);
      }
    } catch (error) {
      // The handler's other promises may still run, as after Promise.all, and must not write after a rollback.
      this.#session.destroy();
      message.signal.throwIfAborted();
      throw error;
    } finally {
      finished.abort();
      this.#session.onError = undefined;
    }
    message.signal.throwIfAborted();
  }

  /** Cancels the handler if a renewal is refused, or if none is confirmed within the lease. Never rejects. */
  async #renew(claimedAt: number, finished: AbortSignal): Promise<void> {
    const { leaseMs, sessions, table, warn } = this.#context;
    const expire = (): void => this.#cancel(new LeaseLostError("the claim could not be renewed before it expired"));

    // A locked row outlasts its lease, so it is given up only when a renewal fails after that.
    let expiresAt = claimedAt + leaseMs;
    const scheduleExpiry = () => (table.locksRows ? undefined : setTimeout(expire, expiresAt - performance.now()));
    let expiry = scheduleExpiry();
    finished.addEventListener("abort", () => clearTimeout(expiry));

    let due = claimedAt + leaseMs / 3;
    while (await pause(due - performance.now(), finished)) {
      if (this.#cancellation.signal.aborted) {
        return;
      }

      const sentAt = performance.now();
      try {
        const { rowCount } = await sessions.transact(table.sql("renew"), [this.#id, this.#token, leaseMs]);
        if (finished.aborted) {
          return;
        }
        if (rowCount === 0) {
          this.#cancel(new LeaseLostError("the claim has expired or was taken over"));
          return;
        }

        expiresAt = sentAt + leaseMs;
        clearTimeout(expiry);
        expiry = scheduleExpiry();
        due = sentAt + leaseMs / 3;
      } catch (error) {
        if (finished.aborted) {
          return;
        }

        warn("inbox claim not renewed", error);
        if (performance.now() >= expiresAt) {
          expire();
          return;
        }
        due = performance.now() + leaseMs / 30;
      }
    }
  }

  /** Closes the connection instead of sending a rollback, after which the handler's statements would each commit. */
  #cancel(reason: unknown): void {
    this.#session.destroy();
    this.#cancellation.abort(reason);
  }

  async #complete(): Promise<void> {
    try {
      await this.#session.query("close waggle_inbox_guard");
    } catch (error) {
      if (sqlState(error) === NO_SUCH_CURSOR) {
        throw new DeadLetter("the handler ended its transaction, so later writes may have committed; use savepoints");
      }
      if (sqlState(error) === TRANSACTION_ABORTED) {
        throw new Error("the handler ignored an SQL error, which aborted its transaction; use a savepoint");
      }
      throw error;
    }

    const { rowCount } = await this.#session.query(this.#context.table.sql("complete"), [this.#id, this.#token]);
    if (rowCount === 0) {
      throw new LeaseLostError("the claim was lost before the row was completed");
    }
    await this.#session.query("commit");
  }

  /** Changes nothing if the claim is lost, or if a commit with an unknown outcome has succeeded. */
  async #fail(failure: unknown): Promise<void> {
    const { abandon, maxAttempts, pollIntervalMs, retryDelayMs, sessions, table, warn } = this.#context;
    const runner = this.#session.open ? this.#session : sessions;
    const requested = requestedOutcome(failure);
    const values = [this.#id, this.#token, requested?.error ?? describe(failure)];

    if (requested?.status === "retry") {
      // The oldest due row runs first, so one that is always due would keep the others waiting.
      await runner.transact(table.sql("postpone"), [...values, Math.max(requested.delayMs ?? 0, pollIntervalMs)]);
      return;
    }

    warn("inbox handler failed", failure, { id: this.#id, attempt: this.#attempt });
    if (abandon.aborted && failure === abandon.reason) {
      await runner.transact(table.sql("postpone"), [...values, 0]);
      return;
    }
    if (requested?.status === "dlq" || this.#attempt >= maxAttempts) {
      await runner.transact(table.sql("dead"), values);
      return;
    }

    const backoffMs = Math.min(retryDelayMs * 2 ** Math.min(this.#attempt - 1, 30), MAX_RETRY_DELAY_MS);
    await runner.transact(table.sql("retry"), [...values, requested?.delayMs ?? backoffMs]);
  }
}

/** Waits, and resolves to false if the signal aborts first. */
export function pause(ms: number, signal: AbortSignal): Promise<boolean> {
  return sleep(Math.max(ms, 0), signal).then(
    () => true,
    () => false,
  );
}

function parseColumn(column: string, text: string): unknown {
  try {
    return parseJson(text);
  } catch {
    throw new DeadLetter(`the ${column} column is not valid JSON`);
  }
}

function isNotString(value: unknown): boolean {
  return typeof value !== "string";
}
