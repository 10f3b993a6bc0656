"""The worker: it pops jobs, calls a handler for each, renews their leases and acknowledges them.

Both forms run one `engine.Engine` on an event loop. They differ only in where `handlers` calls the handler.

The unit of scheduling is a run: the messages of one key, the messages of one partition, or a single message. A run
occupies one slot, and its messages are handled in order. The first one that does not complete ends the run, and its
negative ack returns the rest to the broker.
"""
