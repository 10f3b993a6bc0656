// Mock brokers that speak the protocol of discovery, and what the tests of failover share.
import { execFile, execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import dns from "node:dns";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { connect, createServer as createTcpServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { Client } from "waggle";
import { transportOf } from "../dist/transport.js";
import { until } from "./worker-support.js";

export const READ = { method: "GET", path: "/read", repeatable: true };
export const WRITE = { method: "POST", path: "/write", body: "{}", repeatable: false };

const SUCCESS = { success: true, leaseId: "lease" };

/** Brokers that list each other. */
export class MockCluster {
  brokers = [];

  constructor(t) {
    this.t = t;
  }

  /**
   * Starts a broker. A test may set its `isFrozen`, `isForeign` (it has no keys and accepts everything), `isUnready`,
   * `isOld` (it has no discovery), `id`, and for the application's requests `status`, `body`, and `handle`, which
   * delays them.
   */
  async start({ host = "127.0.0.1", port = 0, tls, ...fields } = {}) {
    const server = tls ? createSecureServer(tls) : createServer();
    await once(server.listen(port, host), "listening");
    const stop = () => server.close().closeAllConnections();
    this.t.after(stop);

    const bound = server.address().port;
    const url = `${tls ? "https" : "http"}://${host}:${bound}`;
    const broker = { id: randomUUID(), url, port: bound, requests: [], stop, ...fields };
    broker.got = (path) => broker.requests.filter((request) => request.path.endsWith(path));
    server.on("request", (request, response) => this.#respond(broker, request, response));
    this.brokers.push(broker);
    return broker;
  }

  async #respond(broker, request, response) {
    const { url: path, headers, socket } = request.resume();
    broker.requests.push({ path, headers, socket, servername: socket.servername });
    if (broker.isFrozen) {
      return;
    }
    if (broker.isForeign) {
      response.end("{}");
      return;
    }

    const receiver = headers["waggle-peer-receiver"];
    if (receiver !== undefined && receiver !== broker.id) {
      response.writeHead(421).end('{"error":"another broker","code":"owner_moved"}');
      return;
    }

    const version = broker.isOld ? undefined : this.brokers.map(({ id }) => id).join();
    const stamp = { "waggle-brokers": version, "waggle-peer-receiver": receiver };
    if (path === "/health/live") {
      stamp["waggle-broker"] = broker.id;
      stamp["waggle-proof"] = broker.url + headers["waggle-challenge"];
      stamp["waggle-unready"] = broker.isUnready;
    } else if (path !== "/api/v1/brokers") {
      await broker.handle?.(path, socket);
      response.statusCode = broker.status ?? 200;
    }

    const body = path === "/api/v1/brokers" ? this.#list(broker, socket) : (broker.body ?? SUCCESS);
    response.setHeaders(new Map(Object.entries(stamp).filter(([, value]) => value !== undefined)));
    response.end(JSON.stringify(body));
  }

  #list(self, socket) {
    const challenge = randomUUID();
    const brokers = this.brokers.map(({ id, url }) => ({ id, url, ready: true, proof: url + challenge }));
    return { self: self.id, port: socket.localPort, clientPort: socket.remotePort, challenge, brokers };
  }
}

/** Returns the transport of a client, with its log in `logs`. */
export function connectTo(t, urls, options = {}) {
  const logs = [];
  const log = (message, { url }) => logs.push(`${message} ${url}`);
  const client = new Client({ urls, logger: { warn: log, error: log }, ...options });
  t.after(() => client.close());
  return Object.assign(transportOf(client), { logs });
}

/** Makes a first request, and waits until that many routes may get requests. */
export async function discover(transport, count) {
  await transport.request({ ...READ, path: "/health/ready" });
  await until(() => transport.targets(READ).length === count);
  return transport;
}

/** Starts a proxy that forwards connections to a port, and returns its URL. */
export async function forward(t, port) {
  const sockets = [];
  const server = createTcpServer((near) => {
    const far = connect(port, "127.0.0.1");
    near.on("error", () => far.destroy()).pipe(far);
    far.on("error", () => near.destroy()).pipe(near);
    sockets.push(near, far);
  });
  t.after(() => {
    server.close();
    for (const socket of sockets) {
      socket.destroy();
    }
  });

  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${server.address().port}`;
}

/** Gives the name mq.test these addresses, for fetch too. */
export function resolveTo(t, addresses) {
  const { lookup } = dns;
  const all = addresses.map((address) => ({ address, family: 4 }));
  t.mock.method(dns, "lookup", (host, options, callback) => {
    if (host !== "mq.test") {
      return lookup(host, options, callback);
    }
    return setImmediate(callback, null, options.all ? all : addresses[0], 4);
  });
}

/** Returns a key and a self-signed certificate with these alternative names, and the certificate's file. */
export function certify(t, names) {
  const cwd = mkdtempSync(join(tmpdir(), "waggle-"));
  t.after(() => rmSync(cwd, { recursive: true }));
  const command = `req -x509 -newkey ed25519 -nodes -subj /CN=${randomUUID()} -keyout key.pem -out cert.pem -addext`;
  execFileSync("openssl", [...command.split(" "), `subjectAltName=${names}`], { cwd, stdio: "ignore" });

  const file = join(cwd, "cert.pem");
  return { key: readFileSync(join(cwd, "key.pem")), cert: readFileSync(file), file };
}

/** Runs a module that has `Client`, `transportOf`, `until` and the names of this file, and returns its output. */
export function runProgram(source, { env = {}, flags = [] } = {}) {
  const imports = `
    import { Client } from "waggle";
    import { transportOf } from "./dist/transport.js";
    import { discover, READ, renewOnThread } from "./test/mock-cluster.js";
    import { until } from "./test/worker-support.js";`;
  const options = { cwd: new URL("..", import.meta.url), env: { ...process.env, ...env }, timeout: 60_000 };
  return promisify(execFile)(process.execPath, [...flags, "--input-type=module", "--eval", imports + source], options);
}

/**
 * Has the standby thread take over a lease whose renewal is overdue, and waits until it has renewed it. `prepare` runs
 * once the thread knows the lease. It returns false if there is no thread.
 */
export async function renewOnThread(transport, prepare = () => {}) {
  const [{ GroupApi }, { SharedTime, Standby }] = await Promise.all([
    import("../dist/worker/api.js"),
    import("../dist/worker/standby.js"),
  ]);
  const settings = { queue: "q", group: "g", leaseMs: 600_000, logger: console };
  const standby = new Standby(new GroupApi(transport, settings), settings);
  standby.open();

  try {
    const renewedAt = new SharedTime(performance.now());
    standby.watch({ leaseId: "lease", renewedAt, onCancelled: () => {} }, []);
    await prepare(standby);

    const overdue = Math.floor(performance.now()) - settings.leaseMs / 2;
    renewedAt.set(overdue);
    return standby.isOn && (await until(() => renewedAt.get() > overdue));
  } finally {
    standby.release("lease");
    await standby.close();
  }
}
