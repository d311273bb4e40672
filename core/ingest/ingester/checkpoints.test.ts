import assert from "node:assert/strict";
import { test } from "node:test";
import { CheckpointSchedule } from "./checkpoints.ts";

async function countPeriodsUntilDue(checkpointMib: number, mibPerPeriod: number): Promise<number> {
  let periods = 0;
  const schedule = new CheckpointSchedule(
    async () => (checkpointMib + periods * mibPerPeriod) * 2 ** 20,
  );
  await schedule.noteWritten();
  do periods++;
  while (!(await schedule.isDue()));
  return periods;
}

test("only a large checkpoint waits for the WAL to grow, and for at most six periods", async () => {
  assert.equal(await countPeriodsUntilDue(10, 0), 1);
  assert.equal(await countPeriodsUntilDue(60, 35), 2);
  assert.equal(await countPeriodsUntilDue(1000, 35), 4);
  assert.equal(await countPeriodsUntilDue(1000, 350), 1);
  assert.equal(await countPeriodsUntilDue(1000, 0), 6);
});
