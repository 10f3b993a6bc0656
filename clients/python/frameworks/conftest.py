"""Tests with real servers and frameworks. deploy/test/python-frameworks.sh installs those and runs this folder."""

import pytest

pytest.register_assert_rewrite("host")

from host import Host  # noqa: E402


@pytest.fixture
def host(tmp_path):
    host = Host(tmp_path)
    yield host
    host.close()
