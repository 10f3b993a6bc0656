// Reports the starts of handlers to the harness, in batches, so that a job costs no system call.

const REPORT_MS = 100;

const starts = [];

/** Returns the nanoseconds of the machine's monotonic clock, which all processes share. */
export function now() {
  return Number(process.hrtime.bigint());
}

/** Notes that the handler of the job has started. */
export function record(job) {
  if (starts.length === 0) {
    setTimeout(report, REPORT_MS);
  }
  starts.push([job, now()]);
}

function report() {
  console.log(JSON.stringify(starts.splice(0)));
}
