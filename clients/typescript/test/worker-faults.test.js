import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import {
  ClosedError,
  DeliveryMismatchError,
  LeaseLostError,
  RetryAfter,
  UnauthorizedError,
  UnsupportedError,
} from "waggle";
import { transportOf } from "../dist/transport.js";
import { GroupApi } from "../dist/worker/api.js";
import { watchFilter } from "../dist/worker/filter.js";
import { settingsOf } from "../dist/worker/options.js";
import { brokerUrls } from "./cluster.js";
import { aborted, call, Fixture, gate, leaseWholeKeys, until } from "./worker-support.js";

const refuseRenewal = (request) => Response.json({ leaseId: request.url.split("/").at(-2), success: false });
const handedBack = (f) => f.acks.filter((ack) => ack.status === "retry" && ack.sequential);

/** Runs Node.js until it exits by itself, and returns its output. */
async function node(args, env = {}) {
  const options = { cwd: new URL("..", import.meta.url), env: { ...process.env, ...env }, timeout: 25_000 };
  return promisify(execFile)(process.execPath, args, options);
}

/** Runs a program that has `client`, `queue` and `Worker`. With its own fetch, it has no standby thread. */
function runProgram(f, body) {
  const head = `
    import { Client, Worker } from "waggle";
    const client = new Client({ urls: "${brokerUrls()[0]}", fetch });
    const queue = "${f.queue}";`;
  return node(["--input-type=module", "--eval", head + body]);
}

describe("worker", { concurrency: true }, () => {
  test("an abandoned handler fails its job, and keeps its slot until it returns", async (t) => {
    const f = new Fixture(t);
    await f.pushNumbers(1);

    const release = gate();
    const attempts = [];
    const ignoreSignal = (job) => {
      attempts.push(job.attempt);
      return release;
    };
    f.start(ignoreSignal, { concurrency: 1, handlerTimeoutMs: 1 });
    await until(() => f.acks.length > 0);
    await sleep(200);
    const popsWhileOccupied = f.requests.filter((request) => request.pop).length;
    release.open();

    assert.equal(popsWhileOccupied, 1);
    assert.match(f.acks[0].error, /ignored job.signal/);
    await until(() => f.acks.length === 2);
    assert.deepEqual(attempts, [1, 2]);
  });

  test("a stop aborts slow handlers, hands their jobs back, and abandons those that go on", async (t) => {
    const f = new Fixture(t);
    await f.pushNumbers(2);

    const jobs = [];
    const handle = async (job) => {
      jobs.push(job);
      throw await (job.data === 0 ? aborted(job) : gate());
    };
    const worker = f.start(handle, { stopTimeoutMs: 0 });
    await until(() => jobs.length === 2);
    await worker.stop();

    assert.ok(jobs.every((job) => job.signal.reason instanceof ClosedError));
    const attempts = (await f.pop()).map((message) => message.deliveryAttempt);
    assert.deepEqual(attempts, [1, 1]);
  });

  test("a stop finishes the running job, and hands the others back without using an attempt", async (t) => {
    const f = new Fixture(t);
    await f.pushNumbers(3, () => ({ key: "k" }));
    f.intercept = leaseWholeKeys;

    const done = [];
    const stop = new AbortController();
    const worker = f.worker(async (job) => {
      stop.abort();
      await sleep(20);
      done.push(job.data);
    });
    await worker.run({ signal: stop.signal });

    assert.deepEqual(done, [0]);
    const rest = (await f.pop()).map((message) => `${message.data}@${message.deliveryAttempt}`);
    assert.deepEqual(rest, ["1@1", "2@1"]);
  });

  test("a stop hands back what a long poll brings", async (t) => {
    const f = new Fixture(t);
    const worker = f.worker(() => assert.fail("started"), { stopTimeoutMs: 0 });
    f.intercept = async (request) => {
      if (!request.pop?.wait) {
        return undefined;
      }

      await f.pushNumbers(1);
      const response = await request.forward();
      void worker.stop();
      await sleep(20);
      return response;
    };
    await worker.run();

    assert.equal(handedBack(f).length, 1);
    assert.equal((await f.pop())[0].deliveryAttempt, 1);
  });

  test("a lease is renewed while its handler runs", async (t) => {
    const f = new Fixture(t);
    await f.pushNumbers(1);

    const jobs = [];
    const outlast = (job) => {
      jobs.push(job);
      return until(() => job.signal.aborted || f.requests.filter((request) => request.isRenewal).length > 4);
    };
    const worker = f.start(outlast, { leaseMs: 4000 });
    await until(() => f.acks.length > 0);
    await worker.stop();

    assert.equal(jobs.length, 1);
    assert.equal(jobs[0].signal.aborted, false);
    assert.deepEqual(f.logs, []);
  });

  for (const [name, respond, cause] of [
    ["a refused renewal aborts the handler", refuseRenewal, /refused/],
    ["a lease that no broker confirms aborts the handler", () => Response.json({ success: true }), /in time/],
  ]) {
    test(name, async (t) => {
      const f = new Fixture(t);
      await f.pushNumbers(1);
      f.intercept = (request) => (request.isRenewal ? respond(request) : undefined);

      let reason;
      const giveUp = async (job) => {
        reason ??= await aborted(job);
        throw reason;
      };
      const worker = f.start(giveUp, { leaseMs: 3000, stopTimeoutMs: 0 });
      await until(() => reason && f.acks.length > 0);
      await worker.stop();

      assert.ok(reason instanceof LeaseLostError);
      assert.match(reason.message, cause);
      assert.equal(handedBack(f)[0], f.acks[0]);
    });
  }

  test("an aborted handler keeps its key in this process until it returns", async (t) => {
    const f = new Fixture(t);
    await f.push({ payload: 0, wire: { key: "/w==" } }, { payload: 1, wire: { key: "/w==" } });
    f.intercept = (request) => (request.isRenewal ? refuseRenewal(request) : undefined);

    const release = gate();
    const started = [];
    const hold = async (job) => {
      started.push(job.data);
      if (job.data === 0) {
        // The broker moves on to the key's next message while this handler runs.
        await aborted(job);
        const { transactionId, partitionId } = job;
        await call("POST", "/ack", { transactionId, partitionId, consumerGroup: "g" });
        await release;
      }
    };
    f.start(hold, { leaseMs: 4000 });
    await until(() => handedBack(f).some((ack) => ack.delayMs > 0) || started.length > 1);
    const startedMeanwhile = [...started];
    release.open();

    assert.deepEqual(startedMeanwhile, [0]);
    await until(() => started.includes(1));
  });

  test("no job of a lease starts after a handler has blocked the event loop beyond it", async (t) => {
    const f = new Fixture(t);
    await f.pushNumbers(3);

    const { stdout } = await runProgram(
      f,
      `
      let blockedLease;
      const worker = new Worker(client, queue, (job) => {
        if (blockedLease === undefined) {
          blockedLease = job.leaseId;
          Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2100);
          return;
        }
        console.log(job.leaseId === blockedLease ? "same lease" : "new lease");
        worker.stop();
      }, { leaseMs: 2000, delivery: "partition" });
      await worker.run();`,
    );
    assert.equal(stdout, "new lease\n");
  });

  test("a pop whose response is read after its lease has ended starts no job", async (t) => {
    const f = new Fixture(t);
    await f.pushNumbers(1);
    let lateLease;
    f.intercept = async (request) => {
      if (request.pop && lateLease === undefined) {
        const response = await request.forward();
        lateLease = Buffer.from(await response.clone().arrayBuffer()).toString("hex");
        await sleep(2000);
        return response;
      }
    };

    let job;
    const keep = (started) => {
      job ??= started;
    };
    f.start(keep, { leaseMs: 2000 });
    await until(() => job);

    assert.ok(!lateLease.includes(job.leaseId.replaceAll("-", "")));
  });

  for (const [name, result] of [
    ["a key does not move on after a refused ack", { success: false, error: "invalid or expired lease" }],
    ["a key does not move on after its job was settled elsewhere", { success: true, noop: true }],
  ]) {
    test(name, async (t) => {
      const f = new Fixture(t);
      await f.pushNumbers(3, () => ({ key: "k" }));
      f.intercept = (request) => {
        if (request.acks) {
          return Response.json(request.acks.map(() => result));
        }
        return leaseWholeKeys(request);
      };

      const started = [];
      f.start(async (job) => {
        started.push(job.data);
        if (job.data === 1) {
          await until(() => f.acks.length > 0);
          await sleep(300);
        }
      });
      await until(() => handedBack(f).length > 0 || started.includes(2));

      assert.ok(!started.includes(2));
    });
  }

  test("acks are retried through a proxy's responses and a database outage", async (t) => {
    const f = new Fixture(t);
    await f.pushNumbers(1);
    const faults = [
      new Response("<html>", { status: 403 }),
      new Response("<html>"),
      Response.json([]),
      Response.json([{ success: false, error: "pool", reason: "database_unreachable" }]),
    ];
    f.intercept = (request) => (request.acks ? faults.shift() : undefined);

    const worker = f.start(() => {});
    await until(() => f.hasLogged(/ack failed/));
    await worker.stop();

    assert.equal(f.acks.length, 5);
    assert.deepEqual((await call("GET", `${f.groupPath}/messages`)).messages, []);
  });

  test("a repeated ack settles no other job with its transaction ID", async (t) => {
    const f = new Fixture(t);
    await f.configure({ dedupWindowSeconds: 0 });
    for (const [payload, transactionId] of [..."xabx"].entries()) {
      await f.push({ payload, transactionId });
    }
    f.intercept = async ({ acks }) => {
      if (acks) {
        await call("POST", "/ack/batch", { consumerGroup: f.group, acknowledgments: acks });
      }
    };

    const done = [];
    const snoozeOnce = async (job) => {
      if (job.data === 2 && job.attempt === 1) {
        await until(() => f.acks.length > 0);
        throw new RetryAfter(0);
      }
      done.push(job.data);
    };
    f.start(snoozeOnce, { delivery: "partition" });
    await until(() => done.includes(3));

    assert.deepEqual(done, [0, 1, 2, 3]);
  });

  test("acks are given up when their lease ends", async (t) => {
    const f = new Fixture(t);
    await f.pushNumbers(1);
    f.intercept = (request) => {
      if (request.isRenewal) {
        return refuseRenewal(request);
      }
      return request.acks && new Response("", { status: 403 });
    };

    f.start(() => {}, { leaseMs: 4000, stopTimeoutMs: 0 });
    await until(() => f.hasLogged(/may be delivered again/));
  });

  test("one set of acks is in flight at a time", async (t) => {
    const f = new Fixture(t);
    await f.pushNumbers(2);
    const release = gate();
    f.intercept = (request) => request.acks && release;

    let finished = 0;
    f.start(async (job) => {
      await until(() => job.data === 0 || f.acks.length > 0);
      finished++;
    });
    await until(() => finished === 2);
    await sleep(100);
    const sent = f.acks.length;
    release.open();

    assert.equal(sent, 1);
  });

  test("acks never travel with a long poll", async (t) => {
    const f = new Fixture(t);
    await f.pushNumbers(1);

    // The first long poll ends early, just as the handler returns. The ack and the next long poll are then both due.
    const pollEnded = gate();
    f.intercept = async (request) => {
      if (request.pop?.wait && f.acks.length === 0) {
        await sleep(150);
        pollEnded.open();
        return new Response(null, { status: 204 });
      }
    };
    f.start(() => pollEnded);
    await until(() => f.acks.length > 0);

    assert.ok(f.requests.every((request) => !(request.acks && request.pop?.wait)));
  });

  test("pops outlast a proxy's responses and an expired token", async (t) => {
    const f = new Fixture(t);
    await f.pushNumbers(1);
    const faults = [
      new Response("<html>", { status: 401 }),
      new Response("junk", { headers: { "content-type": "application/vnd.waggle.compact.v2" } }),
      new Response("", { status: 501 }),
      Response.json({ error: "Token has expired" }, { status: 401 }),
    ];
    f.intercept = (request) => (request.isSettings ? new Response("", { status: 403 }) : faults.shift());

    const worker = f.worker(() => void worker.stop());
    await worker.run();

    assert.equal(f.acks[0].status, "completed");
    assert.equal(f.logs.filter((log) => log.message === "pop failed; retrying").length, 4);
  });

  test("a failed pop waits for its Retry-After", async (t) => {
    const f = new Fixture(t);
    const sentAt = [];
    f.intercept = (request) => {
      if (request.pop) {
        sentAt.push(performance.now());
        return Response.json({ error: "too many requests" }, { status: 429, headers: { "retry-after": "1" } });
      }
    };

    f.start(() => {});
    await until(() => f.hasLogged(/pop failed/));
    const count = sentAt.length;
    await until(() => sentAt.length > count);

    assert.ok(sentAt[count] - sentAt[count - 1] >= 990);
  });

  test("an invalid token and a closed client end the worker", async (t) => {
    const f = new Fixture(t);
    f.intercept = () => Response.json({ error: "Invalid token signature" }, { status: 401 });
    await assert.rejects(f.worker(() => {}).run(), UnauthorizedError);

    await f.client.close();
    await assert.rejects(f.worker(() => {}).run(), ClosedError);
  });

  test("a pop that is refused after the acks ends the worker", async (t) => {
    const f = new Fixture(t);
    await f.pushNumbers(1);
    const popError = { status: 409, code: "delivery_mismatch", error: "another mode" };
    f.intercept = (request) => request.acks && Response.json({ results: [{ success: true }], pop: null, popError });

    const worker = f.worker(() => {}, { concurrency: 1, delivery: "partition" });
    const signal = AbortSignal.timeout(20_000);
    await assert.rejects(worker.run({ signal }), DeliveryMismatchError);
  });

  test("an old broker is refused before the first pop, even after an outage", async (t) => {
    const f = new Fixture(t);
    const responses = [new Response("", { status: 429 }), Response.json({ code: "no_such_route" }, { status: 404 })];
    f.join = () => responses.shift();

    const running = f.worker(() => {}).run({ signal: AbortSignal.timeout(20_000) });
    await assert.rejects(running, { name: "UnsupportedError", message: /upgrade all brokers to 0.6.0/ });
    assert.deepEqual(f.requests, []);
  });

  for (const [name, accept] of [
    ["partitions that an old broker leased are handed back", undefined],
    ["partitions that an old broker leased in JSON are handed back", "application/json"],
  ]) {
    test(name, async (t) => {
      const f = new Fixture(t);
      await f.pushNumbers(3);
      f.intercept = ({ url, init, pop }) => {
        const headers = { accept: accept ?? init.headers.accept };
        return pop && fetch(url.replace(/&(delivery|perKey)=\w+/g, ""), { ...init, headers });
      };

      const worker = f.worker(() => void worker.stop());
      await assert.rejects(worker.run(), { name: "UnsupportedError", message: /ignored the request for key delivery/ });
      assert.equal((await f.pop("partition")).length, 3);
    });
  }

  test("a broker that ignores the filter is refused", async (t) => {
    const f = new Fixture(t);
    await f.pushNumbers(1);
    f.intercept = (request) => (request.isSettings ? Response.json({ delivery: "partition" }) : undefined);

    const worker = f.worker(() => void worker.stop(), { filter: "@.payload > 1" });
    await assert.rejects(worker.run(), UnsupportedError);
  });

  test("a lost filter is restored, and another one is kept", async (t) => {
    const f = new Fixture(t);
    await call("PUT", f.groupPath, { filter: "@.payload > 2" });
    const logger = { warn() {}, error() {} };
    const settings = settingsOf(f.queue, { group: f.group, filter: "@.payload > 1", logger });
    const stop = new AbortController();
    t.after(() => stop.abort());
    void watchFilter(new GroupApi(transportOf(f.client), settings), settings, stop.signal, 20);

    await until(() => f.requests.length > 2);
    assert.equal((await call("GET", f.groupPath)).filter, "@.payload > 2");

    await call("PUT", f.groupPath, { filter: null });
    await until(async () => (await call("GET", f.groupPath)).filter === "@.payload > 1");
  });

  for (const delivery of ["key", "partition"]) {
    test(`a job that a transaction acks with ${delivery} delivery is not acked or failed again`, async (t) => {
      const f = new Fixture(t);
      await f.pushNumbers(4, () => ({ key: "k" }));

      const started = [];
      const ackSome = async (job) => {
        started.push(job.data);
        if (job.data >= 2) {
          await f.client.transaction().ack(job).commit();
          assert.notEqual(job.data, 2);
        }
      };
      const worker = f.start(ackSome, { delivery });
      await until(() => started.length === 4);
      await worker.stop();

      assert.deepEqual(started, [0, 1, 2, 3]);
      // A commit frees the key, so job 3 can arrive while the handler of job 2 still runs. It is then handed back.
      const outcomes = f.acks.filter((ack) => ack.offset !== 3 || ack.status !== "retry");
      assert.equal(outcomes.length, delivery === "key" ? 2 : 1);
      assert.deepEqual(
        f.logs.map((log) => log.message),
        ["handler failed after its transaction acknowledged the job"],
      );
      assert.deepEqual(await f.pop(delivery), []);
    });
  }

  test("a lease that the job's transaction has ended is not taken for lost", async (t) => {
    const f = new Fixture(t);
    await f.pushNumbers(1);
    const renewalRefused = gate();
    f.intercept = async (request) => {
      const response = await request.forward();
      if (request.isRenewal && !(await response.clone().json()).success) {
        setTimeout(renewalRefused.open, 50);
      }
      if (request.url.endsWith("/transaction")) {
        await renewalRefused;
      }
      return response;
    };

    let isAborted;
    const commit = async (job) => {
      await f.client.transaction().ack(job).commit();
      await sleep(50);
      isAborted = job.signal.aborted;
    };
    f.start(commit, { leaseMs: 4000 });
    await until(() => isAborted !== undefined);

    assert.equal(isAborted, false);
  });

  let compiled;
  async function runExample(name, queue) {
    const tsc = new URL("../node_modules/.bin/tsc", import.meta.url).pathname;
    const cwd = new URL("..", import.meta.url);
    compiled ??= promisify(execFile)(tsc, ["--project", "examples", "--noCheck"], { cwd });
    await compiled;
    return node([`examples/dist/${name}.js`, queue], { WAGGLE_URL: brokerUrls()[0] });
  }

  test("the report example shows its job's progress and result, and exits", async (t) => {
    const { stdout } = await runExample("report", new Fixture(t).queue);
    assert.match(stdout, /^(page \d of 3\n)+completed: march\.pdf\n$/);
  });

  test("the example sends each customer's emails in order, and exits", async (t) => {
    const f = new Fixture(t);
    const { stdout } = await runExample("emails", f.queue);
    const lines = stdout.trim().split("\n");

    assert.deepEqual(
      lines.filter((line) => line.includes("ana@")),
      ["sent welcome to ana@example.com (attempt 2)", "sent receipt to ana@example.com (attempt 1)"],
    );
    assert.equal(lines.length, 3);
    assert.equal((await f.deadLetters()).length, 1);
  });
});
