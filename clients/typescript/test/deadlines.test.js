import assert from "node:assert/strict";
import { test } from "node:test";
import { Deadlines } from "../dist/deadlines.js";

/** Returns deadlines on a clock that only `tick` advances, and the members that have expired. */
function setUp(t) {
  let now = 0;
  t.mock.timers.enable({ apis: ["setTimeout"] });
  t.mock.method(performance, "now", () => now);

  const tick = (ms) => {
    now += ms;
    t.mock.timers.tick(ms);
  };
  const expired = [];
  return { deadlines: new Deadlines((member) => expired.push(member)), expired, tick };
}

test("each wait expires at its own time", (t) => {
  const { deadlines, expired, tick } = setUp(t);
  deadlines.add("first", 100);
  deadlines.add("second", 100);
  deadlines.add("short", 50);
  tick(10);
  deadlines.add("late", 100);

  tick(40);
  assert.deepEqual(expired, ["short"]);
  tick(50);
  assert.deepEqual(expired, ["short", "first", "second"]);
  tick(10);
  assert.deepEqual(expired, ["short", "first", "second", "late"]);
});

test("a wait expires although another with the same deadline has ended", (t) => {
  const { deadlines, expired, tick } = setUp(t);
  const endWait = deadlines.add("ended", 100);
  deadlines.add("waiting", 100);
  endWait();

  tick(100);
  assert.ok(expired.includes("waiting"));
});

test("the timer ends with its last wait, and the next wait gets a new one", (t) => {
  const { deadlines, expired, tick } = setUp(t);
  const endWait = deadlines.add("ended", 100);
  endWait();
  deadlines.add("next", 100);

  tick(100);
  assert.deepEqual(expired, ["next"]);
});
