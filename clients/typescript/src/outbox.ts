/** Sends messages in the application's own PostgreSQL transaction, through the table `waggle.outbox`. */
import { checkNoMore, checkOptions, type OptionNames } from "./check.js";
import { InvalidRequestError, TooLargeError } from "./errors.js";
import { execute, type OutboxTarget } from "./outbox-drivers.js";
import { builtInTable, type OutboxMessage, type OutboxSendOptions, type Row, rowOf, textBytes } from "./outbox-row.js";

export type { OrmTransaction, OutboxQuery, OutboxTarget, OutboxTransaction } from "./outbox-drivers.js";
export type { OutboxMessage, OutboxSendOptions } from "./outbox-row.js";

const MAX_NAME_BYTES = 1024;
const MAX_CALL_BYTES = 64 << 20;
const SEND_OPTIONS: OptionNames<OutboxSendOptions> = {
  key: true,
  headers: true,
  schemaVersion: true,
  transactionId: true,
};
const MESSAGE_FIELDS: OptionNames<OutboxMessage<unknown>> = { ...SEND_OPTIONS, data: true };

/** The options of an outbox. */
export interface OutboxOptions {
  /** The brokers' `--schema`. The default is "waggle". */
  schema?: string | undefined;
}

/**
 * Sends messages to one queue if, and only if, the application's transaction commits.
 *
 * A message that the brokers could not deliver is refused before any SQL runs, so the transaction stays usable.
 */
export class Outbox<T = unknown> {
  readonly #queue: string;
  readonly #insert: string;

  constructor(queue: string, options: OutboxOptions = {}) {
    checkOptions(options, { schema: true });

    const size = textBytes("the queue name", queue);
    if (size === 0 || size > MAX_NAME_BYTES || [...queue].some((character) => character < " ")) {
      throw new InvalidRequestError(`the queue name must have 1 to ${MAX_NAME_BYTES} bytes and no control characters`);
    }

    this.#queue = queue;
    this.#insert = `insert into ${builtInTable(options.schema)} (id, topic, key, payload, headers, schema_version)
      select id::uuid, $1::text, key, payload::json, headers::jsonb, version
      from unnest($2::text[], $3::text[], $4::text[], $5::text[], $6::bigint[])
        with ordinality as message (id, key, payload, headers, version, place)
      order by place`;
  }

  /** Inserts a message in a transaction of `pg` or an ORM. Resolves to the message's transaction ID. */
  async send(tx: OutboxTarget, data: T, options: OutboxSendOptions = {}): Promise<string> {
    checkRowOptions(options, SEND_OPTIONS);

    const row = rowOf({ ...options, data });
    await this.#write(tx, [row]);
    return row.id;
  }

  /** Inserts up to 64 MiB of messages in order, all or none. Resolves to their transaction IDs. */
  async sendMany(tx: OutboxTarget, messages: Iterable<OutboxMessage<T>>, ...extra: []): Promise<string[]> {
    checkNoMore(extra, "sendMany takes no options; give each message its own");

    const rows: Row[] = [];
    let size = 0;
    for (const message of messages) {
      checkRowOptions(message, MESSAGE_FIELDS);
      const row = rowOf(message);
      size += row.id.length + Buffer.byteLength(row.payload) + Buffer.byteLength(`${row.key}${row.headers}`);
      if (size > MAX_CALL_BYTES) {
        throw new TooLargeError("the messages exceed 64 MiB; send them with several calls in the same transaction");
      }
      rows.push(row);
    }

    await this.#write(tx, rows);
    return rows.map((row) => row.id);
  }

  async #write(tx: OutboxTarget, rows: Row[]): Promise<void> {
    await execute(tx, this.#insert, [
      this.#queue,
      rows.map((row) => row.id),
      rows.map((row) => row.key),
      rows.map((row) => row.payload),
      rows.map((row) => row.headers),
      rows.map((row) => row.schemaVersion),
    ]);
  }
}

/** Is checkOptions, with a remedy for the options that only a queue's send has. */
function checkRowOptions<Options extends object>(options: Options, known: NoInfer<OptionNames<Options>>): void {
  const refused = ["delayMs", "deliverAt", "partition"].find((name) => name in Object(options));
  if (refused !== undefined) {
    const remedy = "delays and partitions need client.queue()";
    throw new InvalidRequestError(`an outbox message has no option "${refused}"; ${remedy}`);
  }
  checkOptions(options, known);
}
