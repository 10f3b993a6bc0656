import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

test("the repository's manifest, which a git URL installs, describes the same package", () => {
  const read = (path) => readFileSync(new URL(path, import.meta.url), "utf8");
  const own = JSON.parse(read("../package.json"));
  const root = JSON.parse(read("../../../package.json").replaceAll("clients/typescript/", ""));

  const dependencies = ["dependencies", "peerDependencies", "peerDependenciesMeta"];
  for (const field of ["name", "version", "description", "license", "engines", "exports", ...dependencies]) {
    assert.deepEqual(root[field], own[field], field);
  }
});
