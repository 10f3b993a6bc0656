"""Which broker gets a request: discovery, probes and the check for silence. See docs/reference/failover.md.

`rules` is a state machine without IO or a clock, over the records in `route`. `monitor` drives it: it takes the events
of requests from any thread, and runs the background requests in `calls` on the process's `shared_thread`. `listing`
reads the list of brokers.
"""
