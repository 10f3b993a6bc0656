// Package giveback releases leases that have not reached a consumer, as when the client has left before the response.
// Such a delivery does not count as an attempt.
//
// Each release runs in the background, and is retried for a while. If it still fails, the lease expires. The package
// has no lock.
package giveback
