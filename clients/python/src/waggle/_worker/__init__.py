"""The worker: it pops jobs, calls a handler for each, renews their leases and acknowledges them.

A `scheduler.Scheduler` runs one `engine.Engine` for each queue. They run on the client's own thread, so that no handler
can delay a renewal or an ack. The two forms differ only in where `handlers` calls the handler: in a task on the
application's event loop, or in a thread.

The unit of scheduling is a run: the messages of one key, the messages of one partition, or a single message. A run
occupies one slot, and its messages are handled in order. The first one that does not complete ends the run, and its
negative ack returns the rest to the broker.
"""
