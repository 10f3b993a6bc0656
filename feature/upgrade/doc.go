// Package upgrade plans the way of one cluster to a release: the steps, what is in their way, and what they cost.
//
// [Gather] reads the facts from the database and changes nothing. [Make] is a pure function of those facts and of the
// table in package compat. It serves both directions, because a cluster in the middle of a roll can have brokers on
// both sides of the target. The dashboard calls it with the schema's status alone.
package upgrade
