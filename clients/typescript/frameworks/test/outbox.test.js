import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, InvalidRequestError, Worker } from "waggle";
import { Outbox } from "waggle/outbox";
import { App } from "waggle/tasks";
import { brokerUrls, databaseUrl, uniqueName } from "../../test/cluster.js";
import { until } from "../../test/worker-support.js";
import { libraries } from "../dist/orms.js";

const TEXT = `it's "é" \\ ? $1 :name {a,b} NULL`;

for (const [name, connect] of Object.entries(libraries)) {
  test(`an outbox commits and rolls back with ${name}`, async (t) => {
    const database = await connect(databaseUrl());
    t.after(() => database.close());
    const queue = uniqueName();
    const outbox = new Outbox(queue);

    for (const mistake of database.mistakes) {
      await assert.rejects(outbox.send(mistake, "outside", { key: TEXT }), InvalidRequestError);
    }

    const sendAndFail = (tx) => outbox.send(tx, "rolled back", { key: TEXT }).then(() => assert.fail("planned"));
    await assert.rejects(database.transact(sendAndFail), /planned/);

    const messages = [
      { data: { text: TEXT, n: 2n ** 60n }, key: TEXT, headers: { h: TEXT }, schemaVersion: 2 },
      { data: null, key: TEXT, headers: {}, schemaVersion: undefined },
    ];
    await database.transact((tx) => outbox.sendMany(tx, messages));

    // All messages have one key, so one that escaped its rollback would arrive first.
    const received = [];
    const keep = ({ data, key, headers, schemaVersion }) => received.push({ data, key, headers, schemaVersion });
    const worker = new Worker(new Client({ urls: brokerUrls() }), queue, keep);
    void worker.run();
    await until(() => received.length >= messages.length).finally(() => worker.stop());

    assert.deepEqual(received, messages);
  });

  test(`a task is submitted with a delay, or names a missing table, with ${name}`, async (t) => {
    const database = await connect(databaseUrl());
    t.after(() => database.close());
    const client = new Client({ urls: brokerUrls() });
    const app = new App(uniqueName(), { client });
    const received = [];
    const task = app.task("note", ({ text }) => received.push(text));

    const misplaced = new App(app.name, { client, outbox: "public.absent" }).remoteTask("note");
    await assert.rejects(
      database.transact((tx) => misplaced.submitIn(tx)),
      /no table public\.absent; create it/,
    );

    await database.transact((tx) => task.submitIn(tx, { text: TEXT }, { delayMs: 1 }));
    const worker = app.worker();
    void worker.run();
    assert.equal(await until(() => received[0]).finally(() => worker.stop()), TEXT);
  });
}
