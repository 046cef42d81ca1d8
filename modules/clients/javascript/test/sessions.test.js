// Sessions: a slow call holds back only a bounded number of answers.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Sessions } from "../sessions.js";

test("calls go on in another session while a slow one is open, and then come back", () => {
  const sessions = new Sessions();
  const call = () => {
    const begun = sessions.begin();
    sessions.end(begun);
    return begun.header.split(" ");
  };
  const slow = sessions.begin();
  const [name] = slow.header.split(" ");
  const later = Array.from({ length: 1_000 }, call);
  assert.deepEqual(later[254], [name, "256", "1"]);
  assert.notEqual(later[255][0], name);
  assert.deepEqual(later[999], [later[255][0], "745", "745"]);
  sessions.end(slow);
  assert.deepEqual(call(), [name, "257", "257"]);
});
