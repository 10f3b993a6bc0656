// Jobs in the application's transaction: delays, and tables of its own.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import pg from "pg";
import { App } from "waggle/tasks";
import { databaseUrl, uniqueName } from "./cluster.js";
import { realClient } from "./core-support.js";
import { startBroker } from "./own-broker.js";
import { HOUR_MS } from "./task-cases.js";
import { until } from "./worker-support.js";

async function connect(t) {
  const tx = new pg.Client(databaseUrl());
  await tx.connect();
  t.after(() => tx.end());
  return tx;
}

/** Submits a delayed and a plain job through the table, and checks when each runs. */
async function checkDelay(tx, table, options) {
  const app = new App(uniqueName(), options);
  const seen = [];
  const task = app.task("note", ({ n }, job) => seen.push([n, job.transactionId, job.tags]));

  await tx.query("begin");
  const late = await task.submitIn(tx, { n: 1 }, { key: "k", delayMs: HOUR_MS });
  const early = await task.submitIn(tx, { n: 2n ** 60n }, { key: "k", tags: { order: 7 } });
  await tx.query("commit");

  const worker = app.worker();
  void worker.run();
  try {
    assert.deepEqual(await until(() => seen[0]), [2n ** 60n, early, { order: "7" }]);
    const hours = `select round(extract(epoch from scheduled_at - created_at) / 3600)::int as n from ${table}`;
    assert.deepEqual((await tx.query(`${hours} where id = $1`, [late])).rows, [{ n: 1 }]);

    await tx.query(`update ${table} set scheduled_at = now() where id = $1`, [late]);
    assert.deepEqual(await until(() => seen[1]), [1, late, {}]);
  } finally {
    await worker.stop();
  }
}

test("a delayed job waits in the built-in outbox", async (t) => {
  await checkDelay(await connect(t), "waggle.outbox", { client: realClient() });
});

test("jobs pass through the application's own table", async (t) => {
  const tx = await connect(t);
  const outbox = `public.${uniqueName()}`;
  await tx.query(String(execFileSync(process.env.WAGGLE_TEST_PROGRAM, ["outbox", "ddl", "--table", outbox])));

  const folder = mkdtempSync(join(tmpdir(), "waggle-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const connectors = join(folder, "connectors.yaml");
  writeFileSync(connectors, `outboxes:\n  shop:\n    table: ${outbox}\n`);
  const { urls } = await startBroker(t, "--connectors", connectors);

  await checkDelay(tx, outbox, { client: realClient({ urls }), outbox });
});

test("the error for a missing table names the remedy, and other errors are the driver's", async (t) => {
  const tx = await connect(t);
  await tx.query("create temporary table other (n int)");
  const cases = [
    [{ outbox: "public.absent" }, /no table public\.absent; create it with `waggle outbox ddl --table public\.absent`/],
    [{ outboxSchema: "absent" }, /no table absent\.outbox; .*outboxSchema.*connectors file.*option outbox/],
    [{ outbox: "other" }, /^column "id" of relation "other" does not exist/],
  ];

  for (const [options, message] of cases) {
    const task = new App(uniqueName(), { client: realClient(), ...options }).remoteTask("a");
    await tx.query("begin");
    await assert.rejects(task.submitIn(tx), { message });
    await tx.query("rollback");
  }
});
