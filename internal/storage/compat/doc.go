// Package compat has the table of features: for each, the release that brought it, what the release before does with
// it, how to find out whether it is in use, and how to stop using it.
//
// `waggle migrate down`, `waggle migrate plan`, `waggle doctor` and the compatibility page all read the table. Every
// migration and route that a release in schema.Window lacks belongs to an entry, and test/upgradetest checks each entry
// against the binary of the release before it.
//
// # Locking older brokers out
//
// A feature that an older broker would get wrong has the effect [LockedOut]. Its migration raises the floor, so it
// waits for `waggle migrate finalize`. Only `waggle migrate down` lowers the floor again, and it refuses while such a
// feature is in use.
//
// # Losses
//
// An entry lists the data that its down migration deletes. Unless that is only figures or caches, the [Loss] has a name
// and probes. `waggle migrate down` refuses while they find anything, unless `--accept-loss` has that name.
package compat
