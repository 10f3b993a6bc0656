import { InvalidRequestError, NotFoundError } from "../errors.js";
import { execute, type OutboxTarget } from "../outbox-drivers.js";
import { builtInTable, rowOf } from "../outbox-row.js";
import type { EncodedJob } from "./connection.js";

/** It leaves out what a driver could take for a parameter. */
const TABLE_NAME = /^([\p{L}\p{N}_-]{1,63}\.)?[\p{L}\p{N}_-]{1,63}$/u;
/** PostgreSQL's `undefined_table`. */
const NO_SUCH_TABLE = "42P01";

/** The table through which an app sends jobs in the application's transaction. */
export class TaskOutbox {
  readonly #ownTable: string | undefined;
  readonly #schema: string | undefined;

  /** Takes the app's options `outbox` and `outboxSchema`. */
  constructor(ownTable: string | undefined, schema: string | undefined) {
    if (ownTable !== undefined && schema !== undefined) {
      throw new InvalidRequestError("give either outbox or outboxSchema, not both");
    }
    if (ownTable !== undefined && !(typeof ownTable === "string" && TABLE_NAME.test(ownTable))) {
      throw new InvalidRequestError('outbox must name a table in letters, digits, _ and -, such as "public.outbox"');
    }

    this.#ownTable = ownTable;
    this.#schema = schema;
  }

  /** Inserts a job, and returns its transaction ID. The delay counts from now, by the clock of that database. */
  async insert(tx: OutboxTarget, job: EncodedJob, delayMs: number | undefined): Promise<string> {
    // Brokers repair the row by this header if the database's clock is set back.
    const sent = delayMs ? { ...job.headers, "waggle-delay-ms": String(delayMs) } : job.headers;
    const { id, key, payload, headers } = rowOf({ data: job.payload, key: job.key, headers: sent });
    const columns = ["id", "topic", "key", "payload", "headers"];
    const expressions = ["$1::text::uuid", "$2::text", "$3::text", "$4::text::json", "$5::text::jsonb"];
    const values = [id, job.queue, key, payload, headers];

    // The column's default differs between the built-in table and others.
    if (delayMs !== undefined) {
      columns.push("scheduled_at");
      expressions.push("clock_timestamp() + $6::text::bigint * interval '1 millisecond'");
      values.push(String(delayMs));
    }

    const statement = `insert into ${this.#table()} (${columns.join(", ")}) values (${expressions.join(", ")})`;
    try {
      await execute(tx, statement, values);
    } catch (error) {
      throw isMissingTable(error) ? this.#missingTable(error) : error;
    }
    return id;
  }

  /** Returns the quoted name. */
  #table(): string {
    if (this.#ownTable === undefined) {
      return builtInTable(this.#schema);
    }

    const parts = this.#ownTable.split(".");
    return parts.map((part) => `"${part}"`).join(".");
  }

  #missingTable(cause: unknown): NotFoundError {
    const table = this.#ownTable ?? `${this.#schema ?? "waggle"}.outbox`;
    const remedy =
      this.#ownTable === undefined
        ? "set the app's outboxSchema to the brokers' --schema. If they use another database, create a table with " +
          "`waggle outbox ddl`, list it in their connectors file, and name it in the app's option outbox"
        : `create it with \`waggle outbox ddl --table ${table}\`, and list it in the brokers' connectors file`;
    return new NotFoundError(`the transaction's database has no table ${table}; ${remedy}`, {
      code: NO_SUCH_TABLE,
      cause,
    });
  }
}

/** Drizzle keeps the driver's error in `cause`, and Sequelize in `original`. */
function isMissingTable(error: unknown): boolean {
  const { cause, original } = Object(error);
  return [error, cause, original].some((candidate) => candidate?.code === NO_SUCH_TABLE);
}
