# The reader of a log cannot stop the process.
- name: the buffer has no limit
  file: internal/lib/logbuffer/logbuffer.go
  old: "for w.size > w.limit {"
  new: "for false {"
  package: internal/lib/logbuffer
  test: TestAStalledReaderCostsTheOldestLines
- name: dropped lines are not counted
  file: internal/lib/logbuffer/logbuffer.go
  old: "dropped.Add(uint64(count))"
  new: ""
  package: internal/lib/logbuffer
  test: TestAStalledReaderCostsTheOldestLines
- name: every line waits for a stalled reader
  file: internal/lib/logbuffer/logbuffer.go
  old: "if w.enqueue(lines) {"
  new: "if w.enqueue(lines) || true {"
  package: internal/lib/logbuffer
  test: TestAStalledReaderCostsTheOldestLines
- name: a broken pipe kills a broker
  file: cli/logging.go
  old: "signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)"
  new: "_ = signal.Notify"
  package: cli
  test: TestLongRunningCommandsOutliveTheReaderOfTheirLog
- name: an exit does not wait for the last lines
  file: cli/logging.go
  old: "buffer.Flush(time.Until(deadline))"
  new: "buffer.Flush(min(time.Until(deadline), 0))"
  package: cli
  test: TestAnExitWaitsForTheLastLines
