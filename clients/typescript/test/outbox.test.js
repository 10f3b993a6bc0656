import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, test } from "node:test";
import pg from "pg";
import { InvalidRequestError, TooLargeError } from "waggle";
import { Outbox } from "waggle/outbox";
import { parseJson } from "../dist/json.js";
import { brokerUrls, databaseUrl, uniqueName } from "./cluster.js";

const pool = new pg.Pool({ connectionString: databaseUrl() });
after(() => pool.end());

async function begin(t) {
  const tx = await pool.connect();
  t.after(() => tx.release(true));
  await tx.query("begin");
  return tx;
}

async function receive(queue, count) {
  const messages = [];
  while (messages.length < count) {
    const query = "batch=1000&autoAck=true&wait=true&timeout=1000";
    const response = await fetch(`${brokerUrls()[0]}/api/v1/pop/queue/${encodeURIComponent(queue)}?${query}`);
    const text = await response.text();
    assert.ok(response.ok, text);
    messages.push(...(text ? parseJson(text).messages : []));
  }
  return messages;
}

test("an outbox delivers what commits, exactly and in order", { timeout: 60_000 }, async (t) => {
  const queue = `${uniqueName()} '"$1\\`;
  const outbox = new Outbox(queue);
  const tx = await begin(t);
  await outbox.send(tx, "rolled back", { key: "NULL" });
  await tx.query("rollback; begin");

  const data = { big: 2n ** 63n + 1n, text: '\0"\\{,}é\ud800' };
  const options = { key: "NULL", headers: { 'a"': "é\\" }, schemaVersion: 2 ** 32 - 1, transactionId: randomUUID() };
  assert.equal(await outbox.send(tx, data, options), options.transactionId);
  const many = Array.from({ length: 200 }, (_, index) => ({ data: index, key: "NULL" }));
  const ids = await outbox.sendMany(tx, many);
  assert.deepEqual(await outbox.sendMany(tx, []), []);
  await tx.query("commit");

  const [first, ...rest] = await receive(queue, 201);
  const { key, headers, schemaVersion, transactionId } = first;
  assert.deepEqual(first.data, data);
  assert.deepEqual({ key, headers, schemaVersion, transactionId }, options);
  assert.deepEqual(
    rest.map((message) => [message.data, message.transactionId]),
    ids.map((id, index) => [index, id]),
  );
});

test("an outbox delivers a message that is at every limit", { timeout: 60_000 }, async (t) => {
  const queue = uniqueName().padEnd(1024, "q");
  const headers = Object.fromEntries(Array.from({ length: 64 }, (_, index) => [index + 10, "\x01".repeat(254)]));
  const data = "x".repeat((16 << 20) - 2);
  const tx = await begin(t);
  await new Outbox(queue).send(tx, data, { key: "é".repeat(512), headers });
  await tx.query("commit");

  const [message] = await receive(queue, 1);
  assert.equal(message.data.length, data.length);
  assert.deepEqual(message.headers, headers);
});

test("an outbox refuses undeliverable messages and leaves the transaction usable", async (t) => {
  const queue = uniqueName();
  const outbox = new Outbox(queue);
  const tx = await begin(t);
  const invalid = [
    { key: "é".repeat(513) },
    { key: "a\0" },
    { key: "\ud800" },
    { key: 7 },
    { headers: Object.fromEntries(Array.from({ length: 65 }, (_, index) => [index, ""])) },
    { headers: { a: "x".repeat(16 << 10) } },
    { headers: { a: 1 } },
    { headers: { "\0": "" } },
    { headers: new Map([["a", "b"]]) },
    { schemaVersion: 0 },
    { schemaVersion: 1.5 },
    { schemaVersion: 2 ** 32 },
    { transactionId: "order-1" },
    { delayMs: 1 },
    { deliverAt: new Date() },
    { partition: "p" },
    { data: new Uint8Array(1) },
    { data: undefined },
    { data: 2 ** 53 },
  ];
  for (const message of invalid) {
    await assert.rejects(outbox.sendMany(tx, [{ data: 1 }, { data: 1, ...message }]), InvalidRequestError);
  }
  await assert.rejects(outbox.send(tx, "é".repeat(8 << 20)), TooLargeError);
  await assert.rejects(outbox.sendMany(tx, Array(5).fill({ data: "x".repeat(13 << 20) })), TooLargeError);

  assert.equal((await tx.query("select from waggle.outbox where topic = $1", [queue])).rowCount, 0);
});

test("an outbox refuses a pool and a client outside a transaction", async (t) => {
  const outbox = new Outbox(uniqueName());
  await assert.rejects(outbox.send(pool, 1), /not a pool/);

  const tx = await begin(t);
  await tx.query("commit");
  await assert.rejects(outbox.send(tx, 1), /not in a transaction/);
});

test("an outbox uses a query method, whatever else its object has", async (t) => {
  const queue = uniqueName();
  const tx = await begin(t);
  const query = (text, values) => tx.query(text, values);
  const wrappers = [
    { query, raw: assert.fail },
    { query, executeQuery: assert.fail },
    { query, sequelize: {} },
    { query, isTransactionActive: false },
    { query, "@instanceof": Symbol.for("DataSource") },
    Object.assign(() => assert.fail("called"), { query }),
  ];
  for (const wrapper of wrappers) {
    await new Outbox(queue).send(wrapper, 1);
  }

  assert.equal((await tx.query("select from waggle.outbox where topic = $1", [queue])).rowCount, wrappers.length);
});

test("an outbox checks its names and uses its schema", async (t) => {
  for (const queue of ["", "a\n", "é".repeat(513), undefined]) {
    assert.throws(() => new Outbox(queue), InvalidRequestError);
  }
  for (const schema of ['a"b', "Orders", "public", "pg_temp", "a".repeat(31)]) {
    assert.throws(() => new Outbox("q", { schema }), InvalidRequestError);
  }

  const schema = uniqueName().slice(0, 30);
  const tx = await begin(t);
  await tx.query(`create schema ${schema}; create table ${schema}.outbox (like waggle.outbox including all)`);
  await new Outbox("q", { schema }).send(tx, null);
  const { rows } = await tx.query(`select topic, key, payload::text, headers, schema_version from ${schema}.outbox`);
  assert.deepEqual(rows, [{ topic: "q", key: null, payload: "null", headers: null, schema_version: null }]);
});
