import assert from "node:assert/strict";
import { test } from "node:test";
import { configuredEndpoints, learnedEndpoint } from "../dist/routes/endpoint.js";
import { isDirect, nameToResolve, parseList } from "../dist/routes/list.js";
import { seeded } from "./core-support.js";

const member = (url, id = "self") => ({ id, url, ready: true, proof: "p" });
const bodyOf = (brokers, fields) => ({
  self: "self",
  port: 6632,
  clientPort: 50_000,
  challenge: "c",
  brokers,
  ...fields,
});
const parse = (body, scheme = "http") => parseList(Buffer.from(JSON.stringify(body)), scheme);
const SELF = member("http://10.0.0.1:6632");

test("a member's URL is only the configured scheme, a host and a port", () => {
  const good = ["http://b.test:1", "http://[fd00::1]:6632", "http://10.0.0.2:65535"];
  const bad = ["https://b.test:2", "http://b.test", "http://b.test:0", "http://b.test:65536", "http://b.test:3/", ""];
  bad.push("http://u:p@b.test:4", "http://b.test:5?q", "http://b.test:6#f", "ftp://b.test:7", "http://b\n:8", "b:9");

  const { members } = parse(bodyOf([SELF, ...[...bad, ...good].map((url) => member(url, "other"))]));
  assert.deepEqual([...members.keys()], [SELF.url, ...good]);
  assert.equal(parse(bodyOf([SELF]), "https"), undefined);
});

test("a list that is empty, malformed or too large is no information", () => {
  const fields = [{ self: "x" }, { port: "1" }, { clientPort: null }, { challenge: "a\r\nb" }, { brokers: {} }];
  fields.push({ challenge: "c".repeat(129) }, { padding: " ".repeat(1 << 20) }, { brokers: [] });
  const entries = [null, { ...SELF, id: "" }, { ...SELF, proof: 1 }, { ...SELF, ready: "yes" }, { ...SELF, url: 1 }];

  assert.ok(parse(bodyOf([SELF])));
  for (const body of [null, [], ...fields.map((f) => bodyOf([SELF], f)), ...entries.map((e) => bodyOf([SELF, e]))]) {
    assert.equal(parse(body), undefined, JSON.stringify(body).slice(0, 200));
  }
});

test("a connection is direct if it ends at the broker", () => {
  for (const [advertised, remoteAddress, remotePort, localPort, expected] of [
    ["10.0.0.1:6632", "10.0.0.1", 6632, 1, true],
    ["10.0.0.1:6632", "::ffff:10.0.0.1", 6632, 1, true],
    ["10.0.0.1:6632", "10.0.0.9", 6632, 50_000, false],
    ["10.0.0.1:6632", "10.0.0.1", 8080, 50_000, false],
    ["10.0.0.1:80", "10.0.0.1", 80, 1, true],
    ["[fd00::1]:6632", "fd00:0:0::1", 6632, 1, true],
    ["b.test:6632", "10.0.0.7", 6632, 1, true],
    ["b.test:6632", "10.0.0.9", 6632, 1, false],
    ["10.0.0.1:1", "127.0.0.1", 6632, 50_000, true],
    ["127.0.0.1:6632", "127.0.0.1", 6632, 50_001, false],
    ["127.0.0.1:8080", "127.0.0.1", 8080, 50_000, false],
    ["[::1]:6632", "::1", 6632, 50_001, false],
  ]) {
    const list = parse(bodyOf([member(`http://${advertised}`)]));
    const connection = { remoteAddress, remotePort, localPort };
    const addresses = nameToResolve(list, connection) === "b.test" ? ["10.0.0.6", "10.0.0.7"] : [];
    assert.equal(isDirect(list, connection, addresses), expected, `${advertised} ${JSON.stringify(connection)}`);
    assert.equal(isDirect(list, undefined, addresses), false);
  }
});

test("a learned route has the right name for its certificate, and no password", () => {
  for (const [configured, advertised, base, dial] of [
    ["https://u:p@mq.test", "https://10.0.0.2:6632", "https://mq.test:6632", "10.0.0.2"],
    ["https://mq.test", "https://[fd00::2]:6632", "https://mq.test:6632", "fd00::2"],
    ["https://mq.test", "https://b.test:6632", "https://b.test:6632", undefined],
    ["https://10.0.0.1", "https://10.0.0.2:6632", "https://10.0.0.2:6632", undefined],
    ["http://u:p@mq.test", "http://10.0.0.2:6632", "http://10.0.0.2:6632", undefined],
  ]) {
    const [source] = configuredEndpoints([configured]);
    const throughPeer = learnedEndpoint(learnedEndpoint(source, `${source.scheme}://peer.test:1`), advertised);
    for (const endpoint of [learnedEndpoint(source, advertised), throughPeer]) {
      assert.deepEqual([endpoint.base, endpoint.dial, endpoint.basicCredentials], [base, dial, ""]);
    }
  }
});

test("fuzz: a mutated list gives only plain origins and valid header values", () => {
  const seconds = Number(process.env.WAGGLE_FUZZ_SECONDS ?? 0);
  const seed = seconds > 0 ? Date.now() % 1e9 : 7;
  const random = seeded(seed);
  const end = Date.now() + seconds * 1000;
  const valid = JSON.stringify(bodyOf([SELF, member("http://[fd00::1]:80", "b"), member("http://c.test:1", "c")]));
  let accepted = 0;

  for (let round = 0; round < 3000 || Date.now() < end; round++) {
    let text = valid;
    for (let edits = 1 + random(3); edits > 0; edits--) {
      const at = random(text.length);
      text = text.slice(0, at) + '"\\/@:#?[]{},09sn. é'.charAt(random(20)) + text.slice(at + random(2));
    }

    const list = parseList(Buffer.from(text), "http");
    accepted += Number(list !== undefined);
    for (const { url, id, challenge } of list?.members.values() ?? []) {
      assert.equal(`http://${new URL(url).host}`, url, `seed ${seed}: ${text}`);
      assert.deepEqual([...new Headers({ a: id, b: challenge }).values()], [id, challenge], `seed ${seed}: ${text}`);
    }
  }
  assert.ok(accepted > 100);
});
