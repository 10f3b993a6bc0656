"""The worker command: python -m waggle.tasks MODULE:APP."""

from .._tasks.command import main

if __name__ == "__main__":
    main()
