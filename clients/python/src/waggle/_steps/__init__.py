"""Steps, waits, messages and undos: what lets the job of a task continue where it stopped.

`job` has the public methods, each in a blocking form and one for asyncio, and `run` carries them out, with the parts
that `state` holds. `rules` knows what a run has done and how it must end, and `finish` ends it that way.

A later run sees what the first one saw, because `order` hands outcomes over in one order, and `caught` stores the
errors after which the handler goes on. `history` has what is stored.

`waits` gets the outcome of a wait, and `retries` pauses a step that has failed. Both stay in `idle` while they have
nothing to do, which suspends the job when `patience` runs out. `undo` runs the undos of a job that has failed.

The requests of `routes` and `sending` run on the client's thread. `values`, `failures` and `child` convert what is
stored.
"""
