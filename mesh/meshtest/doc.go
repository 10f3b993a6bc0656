// Package meshtest simulates a network of brokers in one process, for tests of the mesh and its callers.
//
// [Network] carries packets and streams between transports without sockets, and injects loss, delay and partitions. It
// works under testing/synctest, so tests run in virtual time. [Registry] is a fake broker registry, and [Recorder]
// records the hints that a broker would receive.
package meshtest
