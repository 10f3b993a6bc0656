import assert from "node:assert/strict";
import { test } from "node:test";
import { checkTags, encodeTags, inherit, tagsOf } from "../dist/tasks/tags.js";
import { seeded } from "./core-support.js";

const numbered = (count) => Object.fromEntries(Array.from({ length: count }, (_, n) => [`t${n + 10}`, "x"]));
const read = (header) => tagsOf({ "waggle-tags": header });

test("the header is compact, sorted by UTF-8, and not escaped beyond need", () => {
  const tags = checkTags({ "😀": "", "～": '<é>"\\', 9: -1, 10: 2n ** 64n, ["__proto__"]: "p" });
  const header = '{"10":"18446744073709551616","9":"-1","__proto__":"p","～":"<é>\\"\\\\","😀":""}';

  assert.equal(encodeTags(tags), header);
  assert.deepEqual(read(header), tags);
});

test("tags are refused beyond their limits, and the error does not quote a value", () => {
  assert.equal(checkTags(numbered(16)).size, 16);
  assert.equal(Buffer.byteLength(encodeTags(checkTags({ a: "é".repeat(508) }))), 1024);

  const invalid = [
    [numbered(17), /at most 16/],
    [{ a: `${"é".repeat(508)}x` }, /1024 bytes/],
    ...[null, ["a"], new Map()].map((tags) => [tags, /plain object/]),
    ...["", "a=b", "a\n", "\ud800"].map((name) => [{ [name]: "x" }, /must have a name/]),
    ...[1.5, 2 ** 53, true, null, "secret\x85", "\ud800"].map((a) => [
      { a },
      /^tag "a" must be an integer(?!.*secret)/,
    ]),
  ];
  for (const [tags, message] of invalid) {
    assert.throws(() => checkTags(tags), { name: "InvalidRequestError", message });
  }
});

test("a bad header has no tags", () => {
  const headers = ["", "null", '"a"', '["a"]', '{"a":1}', '{"a=":"b"}', JSON.stringify(numbered(17))];
  for (const header of headers) {
    assert.equal(read(header).size, 0, header);
  }
});

test("own tags win, and inherited ones are added by name while they fit", () => {
  const own = checkTags({ ...numbered(13), b: "own" });
  const inherited = checkTags({ e: "5", d: "4", c: "3", b: "2", a: "x".repeat(950) });

  assert.deepEqual(inherit(own, inherited), new Map([...own, ["c", "3"], ["d", "4"]]));
});

test("fuzz: random tags survive their header, and a damaged header never throws", () => {
  const random = seeded(7);
  const characters = [...'ab1"\\{}:, é😀\u2028'];
  const text = (length) => Array.from({ length }, () => characters[random(characters.length)]).join("");

  const deadline = Date.now() + 1000 * Number(process.env.WAGGLE_FUZZ_SECONDS ?? 0);
  for (let round = 0; round < 1000 || Date.now() < deadline; round++) {
    const entries = Array.from({ length: random(17) }, () => [text(1 + random(4)), text(random(8))]);
    const tags = checkTags(Object.fromEntries(entries));
    const header = encodeTags(tags);
    assert.deepEqual(read(header), tags);

    const damaged = read(header.slice(0, random(header.length)) + text(2) + header.slice(random(header.length)));
    assert.deepEqual(checkTags(Object.fromEntries(damaged)), damaged);
  }
});
