#!/bin/sh
# sign-token.sh SUBJECT ROLE [DAYS [TENANT]]: prints a token for a client, good for 30 days unless DAYS says otherwise. Standard input has the
# secret that brokers got as --jwt-secret, with --jwt-algorithm HS256. Takes openssl. TENANT, a UUID or *, becomes the claim "tenant".
set -eu
subject=$1 role=$2 days=${3:-30} tenant=${4:-}
secret=$(cat)

case $subject$role in *[!A-Za-z0-9._@-]*)
	echo "a subject or role of letters, digits and . _ @ - is needed" >&2
	exit 2
	;;
esac
case $tenant in '*') ;; *[!0-9A-Fa-f-]*)
	echo "the tenant must be a UUID, or '*' (quoted) for an operator" >&2
	exit 2
	;;
esac
if [ -z "$secret" ]; then
	echo "standard input has no secret" >&2
	exit 2
fi

encode() { openssl base64 -A | tr '+/' '-_' | tr -d =; }
sha256() { openssl dgst -sha256 -binary; }

# key BYTE prints the secret as HMAC wants it (RFC 2104): 64 bytes, each combined with BYTE. openssl takes the secret of an HMAC only as
# an argument, which everybody on the machine can read; printf is part of the shell.
key() {
	if [ "$(printf %s "$secret" | wc -c)" -gt 64 ]; then
		printf %s "$secret" | sha256
	else
		printf %s "$secret"
	fi | od -An -v -tu1 | {
		left=64
		while read -r line; do
			for byte in $line; do
				printf "\\$(printf %o $((byte ^ $1)))"
				left=$((left - 1))
			done
		done
		while [ $left -gt 0 ]; do
			printf "\\$(printf %o "$1")"
			left=$((left - 1))
		done
	}
}

header=$(printf '{"alg":"HS256","typ":"JWT"}' | encode)
claims=$(printf '{"sub":"%s","role":"%s","exp":%d%s}' "$subject" "$role" $(($(date +%s) + days * 86400)) "${tenant:+,\"tenant\":\"$tenant\"}" | encode)
signature=$({ key 92 && { key 54 && printf %s "$header.$claims"; } | sha256; } | sha256 | encode)
echo "$header.$claims.$signature"
