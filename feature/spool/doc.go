// Package spool accepts pushes on local disk while PostgreSQL cannot take them, and replays them exactly once.
//
// Each process appends to files in a subdirectory of its own (directory.go). A file is a sequence of checksummed frames (frame.go),
// one per request (messages.go), and its messages are numbered from 0. A push is reported as buffered after its frame is synced
// (writer.go).
//
// The database holds a checkpoint for each file: the set of message numbers that have been stored (checkpoint.go). Replay advances
// it by compare and swap in the transaction that stores the messages (replay.go). Exactly-once delivery depends on nothing else, so
// a file can be replayed again, or by several brokers at once. A file is deleted when all its messages are stored, and kept for
// the operator if a pass over it ends without that.
//
// While a queue has messages waiting for replay, new pushes to it wait or are spooled behind them (push.go).
//
// A broker with a key encrypts every frame. One without a key spools only what cannot need encryption (keyless.go).
//
// HTTP sources write to sections (section.go): spools of the same format that are replayed independently, through the
// source's own deduplication. A record of the installation (installation.go) lets a broker spool before it has reached
// the database.
//
// # Choice of the format
//
// Files have format version 1, described in frame.go and messages.go. The format is waggle's own because replay needs
// checksums, must continue past damage, and lets several processes read a file: tidwall/wal has no checksums, and
// hashicorp/raft-wal requires a log without gaps.
//
// An incomplete last frame that was never acknowledged is cut off. The header counts the synced messages, so a file
// that was truncated or zeroed later is kept as damaged.
package spool
