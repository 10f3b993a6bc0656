"""What a program loads. Each test needs a new interpreter."""

import pytest
from test_worker_blocking import run_python

SENDER = """
import sys
from waggle.tasks import App
App(sys.argv[1]).task(name="t")(lambda: None).submit()
print(*sys.modules)
"""


def test_a_sender_loads_no_worker_and_no_steps(urls, name):
    loaded = set(run_python(urls[0], "-c", SENDER, name).split())
    assert "waggle._producer" in loaded
    assert loaded.isdisjoint({"waggle._worker.engine", "waggle._steps.run", "waggle._tasks.flow", "waggle._kv"})
    assert loaded.isdisjoint({"opentelemetry.trace", "encodings.idna"})


def test_a_child_loads_no_worker():
    loaded = run_python("", "-c", "import sys, waggle._tasks.child; print(*sys.modules)").split()
    assert "waggle._tasks.execution" in loaded and "waggle._worker.engine" not in loaded


# Lazy imports leave the order to the program, and a cycle may fail in only one order.
EACH_NAME_FIRST = """
import importlib, os, sys
module = importlib.import_module(sys.argv[1])
for name in module.__all__:
    if os.fork() == 0:
        getattr(module, name)
        os._exit(0)
    print(name, os.wait()[1])
"""


@pytest.mark.parametrize("module", ["waggle", "waggle.tasks"])
def test_any_public_name_may_be_the_first(module):
    statuses = dict(line.split() for line in run_python("", "-c", EACH_NAME_FIRST, module).splitlines())
    assert set(statuses.values()) == {"0"}
