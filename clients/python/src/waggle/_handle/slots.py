"""The limits on the connections that a client's waits for jobs use together."""

import asyncio

MAX_LONG_POLLS = 64
MAX_SHORT_POLLS = 4


class WaitSlots:
    """Separate from the slots of sends, which waits therefore cannot starve.

    A wait that finds all long polls taken makes short ones, so that it does not depend on the jobs of other waits.
    """

    def __init__(self) -> None:
        self.long = asyncio.Semaphore(MAX_LONG_POLLS)
        self.short = asyncio.Semaphore(MAX_SHORT_POLLS)
