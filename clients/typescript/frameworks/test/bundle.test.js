import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtemp, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { describe, test } from "node:test";
import { build } from "esbuild";
import pg from "pg";
import { databaseUrl, uniqueName } from "../../test/cluster.js";
import { call, until } from "../../test/worker-support.js";
import { startApp } from "./support.js";

const BUNDLED = { bundle: true, minify: true, keepNames: true };
// pg is CommonJS, and needs this in an ES module.
const REQUIRE = 'import { createRequire } from "node:module"; const require = createRequire(import.meta.url);';

async function createInbox(schema) {
  const ddl = execFileSync(process.env.WAGGLE_TEST_PROGRAM, ["inbox", "ddl"]);
  const database = new pg.Pool({ connectionString: databaseUrl() });
  await database.query(`create schema ${schema}; set search_path = ${schema}; ${ddl}
    insert into inbox (source, idempotency_key, payload) values ('source', 'k', '"row"')`);
  await database.end();
}

describe("the inbox, the outbox and the standby thread work", { concurrency: true }, () => {
  for (const [name, file, options] of [
    ["in a bundled ES module", "app.mjs", { ...BUNDLED, format: "esm", banner: { js: REQUIRE } }],
    ["in bundled CommonJS", "app.cjs", { ...BUNDLED, format: "cjs" }],
    ["with plain require", "app.cjs", { format: "cjs" }],
  ]) {
    test(name, async (t) => {
      const folder = await mkdtemp(join(tmpdir(), "waggle-"));
      t.after(() => rm(folder, { recursive: true }));
      if (!options.bundle) {
        await symlink(resolve("node_modules"), join(folder, "node_modules"));
      }

      const outfile = join(folder, file);
      const { warnings } = await build({ entryPoints: ["apps/pipeline.js"], platform: "node", outfile, ...options });
      assert.deepEqual(warnings, []);

      const queue = uniqueName();
      await createInbox(queue);
      const app = startApp(t, outfile, queue);
      await until(() => app.printed("started").length > 0);
      await app.stop();

      assert.deepEqual(app.printed("started"), ["row 1"]);
      assert.deepEqual((await call("GET", `/consumer-groups/g/queues/${queue}/messages`)).messages, []);
    });
  }
});
