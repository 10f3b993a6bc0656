// Package upgradetest holds the table of features in internal/storage/compat against the real releases.
//
// For each feature, a test upgrades a cluster of the release before it, uses the feature, and goes back by doing what
// `waggle migrate plan` prints. Those tests build the earlier releases, so they run only in `make suite NAME=upgrade`.
// The others always run, and fail for a migration, a route or a feature that has no entry or no case.
package upgradetest
