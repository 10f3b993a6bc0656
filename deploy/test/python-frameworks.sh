#!/usr/bin/env bash
# python-frameworks.sh [PYTEST ARGUMENTS]: tests the Python client inside web servers, frameworks and ORMs, which it
# installs in bin/clients/frameworks-current. With WAGGLE_TEST_PYTHON=oldest, it uses the oldest supported Python. Run
# it through with-brokers.sh, after deploy/dev/ensure-clients.sh.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
python=${WAGGLE_TEST_PYTHON:-current}
environment=$root/bin/clients/frameworks-$python
cd "$root/clients/python"

if ! cmp -s frameworks/requirements.txt "$environment/.installed"; then
	"$root/bin/clients/$python/bin/python" -m venv --clear "$environment"
	"$environment/bin/pip" install --quiet --disable-pip-version-check -r frameworks/requirements.txt
	cp frameworks/requirements.txt "$environment/.installed"
fi

exec "$environment/bin/pytest" -q frameworks "$@"
