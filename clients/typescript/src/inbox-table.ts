/** Adapts the published inbox statements to the application's table. */
import { INBOX_SQL } from "./embedded.js";
import { InvalidRequestError } from "./errors.js";
import type { Session, TextResult } from "./inbox-session.js";

const STATEMENTS = {
  ...INBOX_SQL,
  // A retry that counts no failure.
  postpone: INBOX_SQL.retry.replace('"attempt" + 1', '"attempt"'),
};

/** A locked row needs no such condition, because the lock keeps its claim. The token shows a takeover. */
const UNEXPIRED = ' and "lease_expires_at" > clock_timestamp()';

const COLUMNS = `id payload headers state scheduled_at created_at claim_token lease_expires_at last_error source
  idempotency_key aggregate_id event_type correlation_id consumption attempt claimed_at processed_at updated_at`.split(
  /\s+/,
);
const OPTIONAL_COLUMNS = ["updated_at", "correlation_id"];

/** Whether updated_at ($2) and correlation_id ($3) are usable, and which rows row-level security hides. */
const INSPECT = `
  with columns as (select * from pg_attribute where attrelid = $1::text::regclass and attnum > 0 and not attisdropped),
  policies as (
    select polpermissive, polcmd::text, pg_get_expr(polqual, polrelid) = 'true' as admits_all from pg_policy
    where polrelid = $1::text::regclass and polqual is not null and polcmd::text in ('*', 'r', 'w')
      and exists (select from unnest(polroles) r where case when r = 0 then true else pg_has_role(r, 'usage') end))
  select
    exists (select from columns where attname = $2::text and atttypid = 'timestamptz'::regtype and attgenerated = ''
      and has_column_privilege(attrelid, attnum, 'update'))::text,
    exists (select from columns where attname = $3::text and has_column_privilege(attrelid, attnum, 'select'))::text,
    (select case
      when not row_security_active($1::text::regclass) then 'none'
      when (bool_or(polcmd <> 'w') and bool_or(polcmd <> 'r')) is not true then 'all'
      when exists (select from policies where not admits_all) then 'some'
      else 'none' end from policies where polpermissive)`;

/** An inbox table with its configured names. */
export class InboxTable {
  /** The quoted name, which may include a schema. */
  readonly name: string;
  /** Whether a handler's transaction runs `lock`. */
  readonly locksRows: boolean;

  readonly #columns: Map<string, string>;
  #hasUpdatedAt = false;
  #hasCorrelationId = false;

  constructor(name: string, mapping: Readonly<Record<string, string>>, locksRows = false) {
    const dot = name.indexOf(".");
    const parts = dot < 0 ? [name] : [name.slice(0, dot), name.slice(dot + 1)];
    this.name = parts.map(quote).join(".");
    this.locksRows = locksRows;
    this.#columns = mapColumns(mapping);
  }

  /** Returns a statement for this table. A claim also returns the correlation ID. */
  sql(statement: keyof typeof STATEMENTS): string {
    let text = STATEMENTS[statement];
    if (this.locksRows) {
      text = text.replace(UNEXPIRED, "");
    }
    if (this.#hasUpdatedAt) {
      text = text.replace("--+", "");
    }
    if (statement === "claim") {
      text += this.#hasCorrelationId ? `, coalesce("correlation_id"::text, '')` : ", ''";
    }

    return this.#rename(text);
  }

  /**
   * Returns a statement without parameters that locks a row against claims, but not against renewals. The handler's
   * transaction thus keeps its row while the event loop is held, and no renewal can be sent.
   */
  lock(id: string): string {
    const literal = `E'${id.replace(/['\\]/g, "$&$&")}'`;
    return `${this.#rename('select from "inbox" where "id"')} = ${literal} for key share`;
  }

  #rename(text: string): string {
    return text.replace(/"(\w+)"/g, (_, name: string) =>
      name === "inbox" ? this.name : quote(this.#columns.get(name) ?? name),
    );
  }

  /** Looks for the optional columns. Resolves to the rows that row-level security hides: none, some or all. */
  async inspect(session: { transact(text: string, values: unknown[]): Promise<TextResult> }): Promise<string> {
    const optional = OPTIONAL_COLUMNS.map((column) => this.#columns.get(column) ?? null);
    const { rows } = await session.transact(INSPECT, [this.name, ...optional]);
    const [updatedAt, correlationId, hidden = "none"] = rows[0] ?? [];

    this.#hasUpdatedAt = updatedAt === "true";
    this.#hasCorrelationId = correlationId === "true";
    return hidden;
  }

  /** Throws if the worker could never process a row. The statements match no row, because their keys are null. */
  async check(session: Session): Promise<void> {
    if ((await this.inspect(session)) === "all") {
      throw new InvalidRequestError(
        "row-level security hides all rows; create a policy for the role, or use BYPASSRLS",
      );
    }

    await session.transact(this.sql("claim"), [null, 0]);
    await session.transact(this.sql("complete"), [null, null]);
    await session.transact(this.sql("retry"), [null, null, "", 0]);
  }
}

/** Returns the configured names by default name. The mapping's keys are in snake case or camel case. */
function mapColumns(mapping: Readonly<Record<string, string>>): Map<string, string> {
  const fold = (name: string): string => name.replaceAll("_", "").toLowerCase();
  const columns = new Map(COLUMNS.map((column) => [column, column]));

  // A mapping such as processedAt: "updated_at" gives the name of an optional column another meaning.
  for (const column of OPTIONAL_COLUMNS) {
    if (Object.values(mapping).includes(column)) {
      columns.delete(column);
    }
  }

  for (const [key, name] of Object.entries(mapping)) {
    const column = COLUMNS.find((known) => fold(known) === fold(key));
    if (!column) {
      const known = COLUMNS.join(", ");
      throw new InvalidRequestError(`columnMapping has the unknown key ${JSON.stringify(key)}; use one of ${known}`);
    }
    checkIdentifier(name);
    columns.set(column, name);
  }
  return columns;
}

function checkIdentifier(name: string): void {
  if (typeof name !== "string" || !/^[^\p{Control}\p{Surrogate}]+$/u.test(name) || Buffer.byteLength(name) > 63) {
    throw new InvalidRequestError(
      `identifier ${JSON.stringify(name)} must have 1 to 63 bytes and no control characters`,
    );
  }
}

function quote(name: string): string {
  checkIdentifier(name);
  return `"${name.replaceAll('"', '""')}"`;
}
