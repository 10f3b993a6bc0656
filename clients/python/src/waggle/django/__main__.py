"""The worker command for `django.tasks`: python -m waggle.django."""

from ._command import main

if __name__ == "__main__":
    main()
