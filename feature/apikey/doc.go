// Package apikey manages API keys, and keeps each broker's copy of them current.
//
// An [Admin] changes the keys of one [Scope], for the HTTP API or directly for the command line. Every change raises
// one version in its transaction. A [Service] polls that version every second, and reloads all keys if it differs in
// either direction, so it also follows a restore. A mesh hint or an unknown secret brings the next poll forward, but
// polls are at least 200 ms apart. If a poll fails, the last keys stay valid.
//
// The database holds only SHA-256 hashes. A secret exists in the response that issues it and nowhere else.
package apikey
