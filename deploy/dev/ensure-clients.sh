#!/bin/sh
# Installs the tools that build and test the clients: npm packages in clients/typescript/node_modules, and a Python
# environment in bin/clients/current.
set -eu
cd "$(dirname "$0")/../.."

libraries="certifi httptools httpx psycopg psycopg-binary psycopg-pool pytest pytest-asyncio"
tools="mypy ruff==0.17.8 griffelib==2.5.0 hatchling"
# What waggle.tasks uses if it is installed.
optional="django pydantic opentelemetry-sdk"

install_npm_packages() (
	cd clients/typescript
	if ! command -v npm >/dev/null || [ "$(node --print 'parseInt(process.versions.node)')" -lt 26 ]; then
		echo "the TypeScript client needs Node.js 26 or later, and npm" >&2
		exit 1
	fi

	if ! cmp -s package-lock.json node_modules/.installed; then
		npm ci --silent --no-audit --ignore-scripts
		cp package-lock.json node_modules/.installed
	fi
)

install_python_packages() {
	prefix=$PWD/bin/clients/current
	if ! python3 -c 'import sys; sys.exit(sys.version_info < (3, 15))'; then
		echo "the Python client needs Python 3.15 or later, as python3" >&2
		exit 1
	fi

	wanted="$(python3 --version) $libraries $optional $tools"
	if [ "$(cat "$prefix/.installed" 2>/dev/null)" != "$wanted" ]; then
		python3 -m venv --clear "$prefix"
		# shellcheck disable=SC2086 # one argument per package
		"$prefix/bin/pip" install --quiet --disable-pip-version-check $libraries $optional $tools
		echo "$wanted" >"$prefix/.installed"
	fi
}

install_npm_packages
install_python_packages
